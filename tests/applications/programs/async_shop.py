"""shop.py for asyncio."""

import asyncio

import shop


async def render(name):
    return shop.render(name)


async def save(name, text):
    shop.save(name, text)


async def wait_while_held():
    while (shop.DATA / "hold").exists():
        await asyncio.sleep(0.05)


async def consume_one():
    shop.record("begin")
    await asyncio.sleep(0.2)
    await wait_while_held()
    shop.record("end")


async def send_report():
    shop.record("begin")
    await wait_while_held()
    shop.record("end")


async def send_reminders():
    shop.send_reminders()
