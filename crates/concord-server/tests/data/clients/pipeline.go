// Sends commands in one pipeline of go-redis, with its default retries, and prints a line per reply.
//
// Usage: go run pipeline.go PORT COMMAND...
package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/redis/go-redis/v9"
)

func main() {
	port, commands := os.Args[1], os.Args[2:]
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port})
	defer client.Close()

	ctx := context.Background()
	pipeline := client.Pipeline()
	var results []*redis.Cmd
	for _, command := range commands {
		var arguments []any
		for _, word := range strings.Fields(command) {
			arguments = append(arguments, word)
		}
		results = append(results, pipeline.Do(ctx, arguments...))
	}

	// Each command keeps its own error, so that of the pipeline is only a diagnostic.
	if _, err := pipeline.Exec(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "go-redis %s: %v\n", redis.Version(), err)
	}
	for _, result := range results {
		if value, err := result.Result(); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println(value)
		}
	}
}
