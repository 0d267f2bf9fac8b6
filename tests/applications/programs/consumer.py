"""The consumer of the manual's applications as a program of its own, for `serf run`."""

import signal
import threading

from shop import consume_one

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
while not stopping.is_set():
    consume_one()
