"""Takes and releases locks with redis-py's own Lock, and prints what it saw as a history for `concord check`.

    python3 locks.py FIRST-PORT SECONDS
"""

import json
import sys
import threading
import time

import redis

port, until = int(sys.argv[1]), time.monotonic() + float(sys.argv[2])
order = threading.Lock()
released = []


def is_running():
    # An unknown outcome can block a lock until it expires, so a short history is extended.
    return time.monotonic() < until + (60 if len(released) < 100 else 0)


def tell(process, kind, function, key):
    with order:
        print(json.dumps({"process": process, "type": kind, "f": function, "key": key}), flush=True)


def client(number):
    turn = 0
    while is_running():
        turn += 1
        # After an unknown outcome a process ends, and another one goes on.
        process = number + 100 * turn
        server = redis.Redis("127.0.0.1", port + (number + turn) % 3, socket_timeout=2)
        try:
            take_turns(server, number, process)
        except (redis.ConnectionError, redis.TimeoutError, redis.ResponseError):
            time.sleep(0.02)


def take_turns(server, number, process):
    while is_running():
        key = f"lock {number % 2}"
        # Nobody holds it for so long, also while the cluster has no leader.
        lock = server.lock(key, timeout=8, sleep=0.005, blocking_timeout=0.5)
        tell(process, "invoke", "acquire", key)
        try:
            is_held = lock.acquire()
        except Exception:
            tell(process, "info", "acquire", key)
            raise
        tell(process, "ok" if is_held else "fail", "acquire", key)
        if not is_held:
            continue
        tell(process, "invoke", "release", key)
        try:
            lock.release()
        except redis.exceptions.LockError:
            # The library repeats a release whose answer was lost, and then finds no lock.
            tell(process, "info", "release", key)
            return
        except Exception:
            tell(process, "info", "release", key)
            raise
        tell(process, "ok", "release", key)
        released.append(key)


threads = [threading.Thread(target=client, args=(number,)) for number in range(6)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
