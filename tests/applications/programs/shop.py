"""What the manual's Python applications import. The directory in $SHOP stands in for a database, and has the ledger."""

import os
import socket
import time
import uuid
from pathlib import Path

DATA = Path(os.environ["SHOP"])
DATABASE_URL = f"sqlite:///{DATA}/shop.db"


def worker():
    return f"{os.environ.get('REPLICA') or socket.gethostname()}/{os.getpid()}"


def record(step, path="ledger"):
    with open(DATA / path, "a", encoding="utf-8") as ledger:
        ledger.write(f"{worker()} {step}\n")


def wait_while_held():
    while (DATA / "hold").exists():
        time.sleep(0.05)


def render(name):
    return {"text": (DATA / name).read_text("utf-8"), "worker": worker(), "load": uuid.uuid4().hex}


def save(name, text):
    (DATA / name).write_bytes(text)


def consume_one():
    record("begin")
    time.sleep(0.3)
    wait_while_held()
    record("end")


def send_report():
    record("begin")
    wait_while_held()
    record("end")


def send_reminders():
    """Has a ledger of its own, because it may overlap with the other tasks."""
    record("begin", "reminders/ledger")
    record("end", "reminders/ledger")
