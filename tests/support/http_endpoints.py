"""A client of the read-only endpoints on http_addr, and an agent that serves them."""

import http.client
import json

from agents import OURS, next_port, run, wait_until
from prometheus import parse_page


class Http:
    def __init__(self, agent, port):
        self.agent, self.port = agent, port
        self.address = f"{agent.host}:{port}"

    def ask(self, path, method="GET", headers=None):
        """(status, body, headers)"""
        connection = http.client.HTTPConnection(self.agent.host, self.port, timeout=20)
        try:
            connection.request(method, path, headers=headers or {})
            answer = connection.getresponse()
            return answer.status, answer.read().decode(), answer.headers
        finally:
            connection.close()

    def json(self, path):
        status, body, headers = self.ask(path)
        assert status == 200 and headers["Content-Type"] == "application/json"
        return json.loads(body)

    def page(self):
        """{name: Family} of /metrics."""
        status, body, _ = self.ask("/metrics")
        assert status == 200
        return parse_page(body.encode())

    def health(self, *flags):
        return run(OURS, "health", f"-http-addr={self.address}", *flags)

    def wait_ready(self):
        wait_until(lambda: (self.ask("/health/ready")[0] == 200, self.ask("/health/ready")[1]),
                   f"{self.agent} is ready")


def start(cluster, *flags, **options):
    port = next_port()
    agent = cluster.prepare(OURS, None, *flags, profile="local", **options)
    agent.extra.append(f"-http-addr={agent.host}:{port}")
    agent.start()
    return agent, Http(agent, port)
