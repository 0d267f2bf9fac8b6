"""What the manual's Python applications import. The directory in $SHOP stands in for a database, and has the ledger."""

import os
import socket
import time
import uuid
from pathlib import Path

DATA = Path(os.environ["SHOP"])


def worker():
    return f"{os.environ.get('REPLICA') or socket.gethostname()}/{os.getpid()}"


def record(step):
    with open(DATA / "ledger", "a", encoding="utf-8") as ledger:
        ledger.write(f"{worker()} {step}\n")


def render(name):
    return {"text": (DATA / name).read_text("utf-8"), "worker": worker(), "load": uuid.uuid4().hex}


def save(name, text):
    (DATA / name).write_bytes(text)


def consume_one():
    record("begin")
    time.sleep(0.3)
    record("end")


def send_report():
    record("begin")
    while (DATA / "hold").exists():
        time.sleep(0.05)
    record("end")
