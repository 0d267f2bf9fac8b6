"""Keeps track of the events and the job of the pods that run ledger_application.sh.

A pod is listening from the first event that it receives until it reports that it is stopping. An event is due at every pod
that is listening when it is sent. A stopping pod waits for the events that are still due.

The application never reconnects, so the ledger records when each stream ends, to tell a broken stream from a lost event."""

import collections
import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from agents import timeout_after, wait_until

APPLICATION = Path(__file__).with_name("ledger_application.sh")
JOB_HANDOVER_S = 10


class Report(BaseHTTPRequestHandler):
    def do_GET(self):
        with self.server.lock:
            answer = self.server.record(*self.path.split("/")[1:])
        self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{answer}".encode())

    def do_POST(self):
        """The body is the stream of /v1/watch, and ends with the pod."""
        pod = self.path[1:]
        try:
            for line in self.rfile:
                if line.startswith(b'data: {"event":"user"'):
                    with self.server.lock:
                        self.server.record(pod, "received", json.loads(line.removeprefix(b"data: "))["payload"])
        finally:
            with self.server.lock:
                self.server.record(pod, "stream-ended")


class Ledger(ThreadingHTTPServer):
    """Serves within a `with` block."""

    request_queue_size = 128

    def __init__(self, host):
        super().__init__((host, 0), Report)
        self.address, self.lock = f"{host}:{self.server_port}", threading.Lock()
        self.senders = []  # by the event's number
        self.due, self.received = set(), collections.Counter()  # of (pod, number)
        self.listening, self.stopping = set(), set()
        self.stream_ends = {}  # {pod: when its stream ended}
        self.runners, self.job_starts, self.overlaps = set(), 0, []

    def __enter__(self):
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def record(self, pod, report, number=None):
        """Returns the answer to the pod."""
        if report == "sending":
            self.due.update((each, len(self.senders)) for each in self.listening - self.stopping)
            self.senders.append(pod)
            return len(self.senders) - 1
        if report == "stopping":
            self.stopping.add(pod)
            return "waiting" if any(each == pod for each, _ in self.missing()) else "drained"
        if report == "received":
            self.listening.add(pod)
            self.received[pod, int(number)] += 1
        elif report == "stream-ended":
            state = "stopping" if pod in self.stopping else "running"
            self.stream_ends[pod] = f"ended at {time.strftime('%T')}, before event {len(self.senders)}, while the pod was {state}"
        elif report == "job-started":
            self.overlaps += [(pod, other) for other in self.runners]
            self.runners.add(pod)
            self.job_starts += 1
        elif report == "job-stopped":
            self.runners.discard(pod)
        return ""

    def missing(self):
        return self.due - self.received.keys()

    def streams_of(self, pods):
        return {pod: self.stream_ends.get(pod, "has not ended") for pod in pods}

    def _wait(self, condition, what):
        def locked():
            with self.lock:
                return condition()
        wait_until(locked, what, timeout_after(JOB_HANDOVER_S))

    def check(self, pods):
        """Each of these pods gets a new event to all the others, one of them runs the job, and nothing has gone wrong so far."""
        pods = set(pods)
        self._wait(lambda: (pods <= self.listening, self.streams_of(pods - self.listening)), "every pod is listening")
        first = len(self.senders)
        self._wait(lambda: pods <= set(self.senders[first:]), f"each of {pods} sends an event")
        end = len(self.senders)

        def delivered():
            lost = sorted((number, self.senders[number], pod) for pod, number in self.missing() if number < end)
            return not lost, f"{lost}, with the streams {self.streams_of(pod for _, _, pod in lost)}"
        self._wait(delivered, "no (event, sender, receiver) is missing")
        self._wait(lambda: self.runners & pods, "a pod runs the job")
        with self.lock:
            assert not self.overlaps, f"these pods ran the job at the same time: {self.overlaps}"
            assert max(self.received.values()) == 1, f"delivered twice: {self.received.most_common(1)}"

    def summary(self):
        with self.lock:
            return f"{len(self.received)} deliveries to {len(self.listening)} pods, and {self.job_starts} starts of the job"
