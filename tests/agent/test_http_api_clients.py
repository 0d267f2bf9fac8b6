"""The watch stream, as common HTTP libraries read it at their default settings.

Each client prints the lines of the stream as JSON strings. It reconnects after an error, but exits at a normal end, as
generated clients do."""

import importlib.util
import json
import queue
import subprocess
import sys
import threading

import pytest

from agents import OURS, TIMEOUT_S, environment
from http_api import Api
from node_packages import require_node

PYTHON = """
import asyncio, json, sys, time
url, headers = sys.argv[1], {"Authorization": "Bearer none"}
def show(line):
    print(json.dumps(line), flush=True)
%s
while True:
    try:
        sys.exit(watch())
    except errors:
        show("error")
        time.sleep(0.1)
"""
CLIENTS = {
    "requests": PYTHON % """
import requests
errors = requests.RequestException
def watch():
    for line in requests.get(url, headers=headers, stream=True).iter_lines(decode_unicode=True):
        show(line)
""",
    "httpx": PYTHON % """
import httpx
errors = httpx.TransportError
def watch():
    with httpx.stream("GET", url, headers=headers) as response:
        for line in response.iter_lines():
            show(line)
""",
    "aiohttp": PYTHON % """
import aiohttp
errors = aiohttp.ClientError
async def read():
    async with aiohttp.ClientSession() as session, session.get(url, headers=headers) as response:
        async for line in response.content:
            show(line.decode(response.charset))
def watch():
    asyncio.run(read())
""",
    "fetch": """
const show = (line) => console.log(JSON.stringify(line));
for (; ; await new Promise((resolve) => setTimeout(resolve, 100))) {
  try {
    const { body } = await fetch(process.argv[1], { headers: { Authorization: "Bearer none" } });
    let rest = "";
    for await (const text of body.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split("\\n");
      rest = lines.pop();
      lines.forEach(show);
    }
    break;
  } catch {
    show("error");
  }
}
"""}
# Python's str.splitlines, which requests and httpx use, also breaks at the characters of the last key.
KEYS = ["user:42", "café", "ключ:鍵:🔑", "a\u0085b\u2028c\u2029d\x0ce\x1cf\rg"]


class Client:
    def __init__(self, name, agent):
        if name == "fetch":
            require_node()
        elif not importlib.util.find_spec(name):
            pytest.skip(f"{name} is not installed; run: tools/install-packages test")
        command = ["node", "--input-type=module", "-e"] if name == "fetch" else [sys.executable, "-c"]
        self.process = subprocess.Popen([*command, CLIENTS[name], f"http://{agent.rpc_address}/v1/watch"],
                                        stdout=subprocess.PIPE, env=environment(no_proxy="*"))
        self.lines = queue.Queue()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            self.lines.put(json.loads(line).rstrip("\n"))
        self.lines.put(None)

    def until(self, start):
        """Returns the lines up to and including the next one that starts with this."""
        lines = []
        while not lines or not lines[-1].startswith(start):
            lines.append(self.lines.get(timeout=TIMEOUT_S))
            assert lines[-1] is not None, "the client took the end of the stream for a normal one"
        return lines


@pytest.fixture(params=list(CLIENTS))
def watching(request, cluster):
    agent = cluster.agent(OURS, "a", profile="local")
    client = Client(request.param, agent)
    try:
        client.until('data: {"event":"members"')
        yield agent, client
    finally:
        client.process.kill()
        client.process.wait()


def check_keys_arrive_at_once(agent, client):
    """A client that buffers shows an event only when heartbeats have pushed it through, which takes many of them."""
    client.until(": heartbeat")
    passed = []
    for key in KEYS:
        Api(agent).ok("POST", "/v1/event/invalidate", key.encode())
        passed += client.until('data: {"event":"user"')
        assert json.loads(passed[-1][6:])["payload"] == key
    assert passed.count(": heartbeat") < len(KEYS) and "error" not in passed


def test_a_client_gets_every_key_at_once_before_and_after_a_restart(cluster, watching):
    agent, client = watching
    check_keys_arrive_at_once(agent, client)
    agent.interrupt()
    client.until("error")
    agent = cluster.agent(OURS, "a", host=agent.host, profile="local")
    client.until('data: {"event":"reset"')
    check_keys_arrive_at_once(agent, client)


@pytest.mark.parametrize("watching", ["httpx"], indirect=True)
def test_heartbeats_keep_the_shortest_default_read_timeout_from_expiring(watching):
    _, client = watching
    for _ in range(3):  # more than its 5 seconds
        assert client.until((": heartbeat", "error"))[-1] != "error"
