"""Runs the steps with redis-py: PORT STEPS."""

import json
import sys

import redis

client = redis.Redis(port=int(sys.argv[1]), decode_responses=True)
client.response_callbacks.clear()
client.execute_command("FLUSHALL")
for call, expected in json.load(open(sys.argv[2])):
    found = client.execute_command(*call)
    assert found == expected, f"{call}: {found!r} instead of {expected!r}"
print(f"redis-py {redis.__version__}")
