"""python-redis-lock: one holder at a time, who can extend and release the lock."""

import os

import redis
import redis_lock

server = redis.Redis.from_url(os.environ["URL"])
with redis_lock.Lock(server, "report", expire=10) as held:
    assert not redis_lock.Lock(server, "report", expire=10).acquire(blocking=False)
    held.extend(20)
    assert server.ttl("lock:report") > 10
assert redis_lock.Lock(server, "report", expire=10).acquire(blocking=False), "it was not released"
