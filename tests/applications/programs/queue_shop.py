"""async_shop.py with a real queue: a message is a file, which is lost unless its consumer finishes."""

import asyncio

import shop
from async_shop import render, save, wait_while_held  # noqa: F401


async def consume_one():
    message = min((shop.DATA / "queue").iterdir(), default=None)
    if not message:
        await asyncio.sleep(0.05)
        return
    shop.record("begin")
    message.unlink()
    await asyncio.sleep(0.2)
    await asyncio.to_thread(shop.record, message.name, "consumed")
    shop.record("end")


async def receive(timeout):
    """Tells the ledger when it finds the queue empty."""
    if not any((shop.DATA / "queue").iterdir()):
        shop.record("empty")
        await asyncio.wait([asyncio.Future()], timeout=timeout)
    message = min((shop.DATA / "queue").iterdir(), default=None)
    if message:
        message.unlink()
    return message and message.name


async def handle(message):
    shop.record("begin")
    await wait_while_held()
    shop.record(message)
