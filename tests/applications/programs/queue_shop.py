"""async_shop.py with a real queue: a message is a file, which is lost unless its consumer finishes."""

import asyncio

import shop
from async_shop import render, save  # noqa: F401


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
