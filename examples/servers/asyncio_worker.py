"""An async consumer without a web server: python3 asyncio_worker.py

Do not call sys.exit() on SIGTERM here. asyncio.run() would then cancel the job, and lose the message that it has taken."""

import asyncio
import signal

import cserf
from shop import handle, receive  # type: ignore[import]


async def consume(stopping: cserf.Stopping) -> None:
    while not stopping.is_set():
        # With the queue's own timeout, the job also stops while the queue is empty. Canceling the call instead,
        # as asyncio.wait_for() does, can lose a message that arrives at that moment.
        message = await receive(timeout=1)
        if message is not None:
            await handle(message)


async def main() -> None:
    terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    async with await cserf.aconnect() as cluster:  # Leaving this block waits for the job.
        cluster.job("consumer", consume)
        await terminated.wait()


if __name__ == "__main__":
    asyncio.run(main())
