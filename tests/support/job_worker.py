"""A worker process that stands for jobs over /v1/job, by the manual's rules. It takes the same locks as jobs.Job.

Usage: job_worker.py RPC_ADDRESS MEMBER PARAMETERS STOP_SECONDS JOB_DIRECTORY...

A run fails while the job's directory has the file MEMBER.broken. On SIGTERM, the worker stops its jobs and exits."""

import fcntl
import json
import os
import signal
import socket
import sys
import threading
import time
from pathlib import Path

SILENCE_S = 3
address, member, parameters, stop_seconds, *directories = sys.argv[1:]
exiting = threading.Event()


def post(target):
    host, port = address.rsplit(":", 1)
    connection = socket.create_connection((host, int(port)), timeout=SILENCE_S)
    connection.sendall(f"POST {target} HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer any\r\n\r\n".encode())
    return connection


def wait_for(stream, event):
    """Returns the record, or None after silence, the end of the stream or SIGTERM."""
    try:
        for line in stream:
            if exiting.is_set():
                break
            if line.startswith(b"data: ") and (record := json.loads(line[6:]))["event"] == event:
                return record
    except OSError:
        pass
    return None


def append(path, line):
    with open(path, "a", encoding="utf-8") as file:
        file.write(line + "\n")


def run(directory, stream, run_id):
    with open(directory / "lock", "ab") as lock, open(directory / f"{member}.runs", "ab") as runs:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            append(directory / "overlaps", member)
        append(directory / "starts", f"{member} {os.getpid()}")
        if (directory / f"{member}.broken").exists():
            with post(f"/v1/job-failure/{run_id}") as report:
                report.recv(1)
            return
        fcntl.flock(runs, fcntl.LOCK_SH)
        wait_for(stream, "stop")
        time.sleep(float(stop_seconds))


def stand(directory):
    target = f"/v1/job/{directory.name.removeprefix('job-')}?{parameters}"
    while not exiting.is_set():
        try:
            with post(target) as connection, connection.makefile("rb") as stream:
                if start := wait_for(stream, "start"):
                    run(directory, stream, start["id"])
                    continue
        except OSError:
            pass
        time.sleep(0.2)


signal.signal(signal.SIGTERM, lambda *_: exiting.set())
threads = [threading.Thread(target=stand, args=[Path(directory)]) for directory in directories]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
