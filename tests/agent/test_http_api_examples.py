"""Runs the program of examples/http-api and the commands of docs/http-api.md, as their readers would."""

import contextlib
import json
import re
import signal
import subprocess

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, environment, next_host, next_port, wait_until
from http_api import Api
from namespace import require_nft
from web_machines import firewall

KEY = 'a "b" <c> \\ $(d) ../e é 鍵'
COMMAND = ["bash", REPOSITORY / "examples/http-api/cache.sh"]


class Example:
    def __init__(self, agent, address=None):
        self.path, self.seen = agent.cluster.new_path("cache", ".out"), 0
        with open(self.path, "wb") as output:
            self.process = subprocess.Popen(
                COMMAND, stdin=subprocess.PIPE, stdout=output, text=True,
                env=environment(SERF_RPC_ADDR=address or agent.rpc_address, SERF_RPC_AUTH="s3"))

    def type(self, *lines):
        print(*lines, sep="\n", file=self.process.stdin, flush=True)

    def expect(self, pattern):
        """Waits for a line that matches, after the one that matched before."""
        def printed():
            text = self.path.read_text(encoding="utf-8")
            return re.compile(f"^{pattern}$", re.M).search(text, self.seen), text
        self.seen = wait_until(printed, f"the example prints /{pattern}/").end()

    def close(self):
        self.process.stdin.close()
        try:
            return self.process.wait(TIMEOUT_S)
        finally:
            self.process.kill()


def test_the_example_tracks_peers_invalidates_answers_and_survives_a_restart(cluster):
    agent = cluster.agent(OURS, "a", profile="local", config={"rpc_auth": "s3"})
    example = Example(agent)
    try:
        example.expect("members: 1 peers, 0 keys")
        peer = cluster.agent(OURS, "b", join=[agent], profile="local")
        example.expect("reset: 2 peers, 0 keys")
        watcher = Api(peer).watch("?event=invalidate")

        example.type(f"store {KEY}", "store two", "store three", "invalidate two")
        example.expect("user: 2 peers, 2 keys")
        assert watcher.next("user")["payload"] == "two"
        Api(peer).ok("POST", "/v1/event/invalidate", KEY.encode())
        example.expect("user: 2 peers, 1 keys")
        assert Api(peer).start_query("/v1/query/size?node=a&timeout=1m")() == {"a": {"payload": "1"}}

        peer.leave()
        example.expect("member-down: 1 peers, 1 keys")
        agent.kill()
        example.type("invalidate three")
        example.expect("not sent.*")
        cluster.agent(OURS, "a", host=agent.host, config=agent.config)
        example.expect("members: 1 peers, 0 keys")
    finally:
        status = example.close()
    assert status == 0


def test_the_example_survives_without_an_agent():
    done = subprocess.run(COMMAND, input="invalidate a\ninvalidate b\n",
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False,
                          env=environment(SERF_RPC_ADDR=f"{next_host()}:{next_port()}"))
    assert (done.returncode, done.stdout.count("not sent")) == (0, 2), done


def test_the_example_works_over_a_unix_socket(cluster, tmp_path):
    address = f"unix:{tmp_path}/s"
    agent = cluster.prepare(OURS, "a", f"-rpc-addr={address}").spawn()
    with contextlib.closing(Example(agent, address)) as example:
        example.expect("members: 1 peers, 0 keys")
        example.type("store one", "store two", "invalidate two")
        example.expect("user: 1 peers, 1 keys")


def unplugged(agent):
    require_nft()
    return firewall("unplugged", f"th dport {agent.port} drop; th sport {agent.port} drop")


@pytest.mark.slow
def test_the_example_skips_an_unreachable_peer_until_it_answers(cluster):
    config = {"rpc_auth": "s3", "failover_time": "500ms", "suspicion_time": "1h"}
    agent = cluster.agent(OURS, "a", config=config)
    lost = cluster.agent(OURS, "b", join=[agent], port=next_port(), config=config)
    with contextlib.ExitStack() as stack:
        def start_example(peers):
            started = stack.enter_context(contextlib.closing(Example(agent)))
            started.expect(f"members: {peers} peers, 0 keys")
            return started
        early = start_example(2)
        with unplugged(lost):
            early.expect("member-up: 1 peers, 0 keys")
            late = start_example(1)
        for example in early, late:
            example.expect("member-up: 2 peers, 0 keys")


def start_with_one_key(agent):
    example = agent.cluster.cleanup.enter_context(contextlib.closing(Example(agent)))
    example.expect("members: .*")
    example.type("store one", "invalidate two")
    example.expect("user: . peers, 1 keys")
    return example


def test_the_example_empties_its_cache_while_its_agent_hangs(cluster):
    agent = cluster.agent(OURS, "a")
    example = start_with_one_key(agent)
    agent.process.send_signal(signal.SIGSTOP)
    cluster.cleanup.callback(agent.process.send_signal, signal.SIGCONT)
    example.expect("disconnected: 0 peers, 0 keys")
    example.type("store one")
    example.expect("disconnected: 0 peers, 0 keys")


def test_the_example_repairs_an_invalidation_that_it_could_not_send(cluster):
    agent = cluster.agent(OURS, "a")
    receiver = start_with_one_key(agent)
    late = cluster.prepare(OURS, "b", join=[agent])
    with contextlib.closing(Example(late)) as sender:
        sender.type("invalidate one")
        sender.expect("not sent.*")
        watcher = Api(agent).watch("?event=invalidate")
        late.start()
        assert watcher.next("user")["payload"] == ""
        receiver.expect("user: 2 peers, 0 keys")


def test_the_commands_of_the_manual_work(cluster):
    agent = cluster.agent(OURS, "web-1", "-tag=role=web", "-tag=svc:web=8080:passing", "-event-handler=query=echo 42")
    manual = (REPOSITORY / "docs/http-api.md").read_text(encoding="utf-8").replace("127.0.0.1:7373", agent.rpc_address)
    commands = re.findall(r"^\$ (.*)\n((?:\{.*\n)*)", manual, re.M)
    helper = next(command for command, _ in commands if command.startswith("api()") and agent.rpc_address in command)
    requests = [(command, shown) for command, shown in commands if command.startswith("api ") and "watch" not in command]
    assert len(requests) >= 5
    for command, shown in requests:
        printed = subprocess.run(["bash", "-c", f"{helper}\n{command}"], capture_output=True, text=True, check=True,
                                 timeout=TIMEOUT_S, env=environment()).stdout
        assert [list(json.loads(line)) for line in printed.splitlines()[:1]] == [
            list(json.loads(line.replace(",...", ""))) for line in shown.splitlines()[:1]], command
