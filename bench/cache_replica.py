"""One replica of client_rows.py: cache_replica.py cserf|redis ADDRESS send|receive

The sender invalidates a key for each line of its input. The key is the time, so the receiver can print how many
nanoseconds have passed when it drops the key. Both subscribe, as real replicas would."""

import sys
import time
from collections.abc import Callable
from typing import Any

import redis  # type: ignore

import cserf

backend, address, role = sys.argv[1:]


class TimedDict(dict[str, str]):
    def pop(self, key: str, default: Any = None) -> Any:
        if role == "receive":
            print(time.monotonic_ns() - int(key), flush=True)
        return super().pop(key, default)


def connect(entries: TimedDict) -> Callable[[str], object]:
    """Returns the function that invalidates a key."""
    if backend == "cserf":
        return cserf.connect(address).cache("pages", entries).invalidate
    client = redis.Redis.from_url(f"redis://{address}", decode_responses=True)
    subscriber = client.pubsub()
    subscriber.subscribe(pages=lambda message: entries.pop(message["data"]))
    subscriber.run_in_thread(sleep_time=60, daemon=True)  # the timeout of a blocking read
    return lambda key: client.publish("pages", key)


invalidate = connect(TimedDict())
print("ready", flush=True)
for _ in sys.stdin:
    invalidate(str(time.monotonic_ns()))
