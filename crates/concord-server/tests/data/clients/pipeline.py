"""Sends one INCR and pairs of SET and GET in one pipeline of redis-py, with its default retries."""

import sys

import redis

port, pairs = map(int, sys.argv[1:])
client = redis.Redis(port=port)
value = b"x" * 100_000
pipeline = client.pipeline(transaction=False)
pipeline.incr("count")
for _ in range(pairs):
    pipeline.set("key", value).get("key")

replies = pipeline.execute(raise_on_error=False)
errors = {str(reply) for reply in replies if isinstance(reply, Exception)}
print(len(replies), int(client.get("count")), *errors)
