"""The calls of libcserf's RPC client, with agents of both kinds."""

import subprocess

import pytest

from agents import BOTH, OURS, REPOSITORY, TIMEOUT_S, wait_until
from library import LINK_SHARED, compile_program

pytestmark = pytest.mark.unsanitized


class Client:
    def __init__(self, program, cluster, agent):
        self.command, self.cluster = [program, agent.rpc_address], cluster

    def call(self, *words, fails=False):
        done = subprocess.run([*self.command, *words], capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        assert (done.returncode != 0) == fails, done
        return done.stdout

    def follow(self, *words):
        """Starts a call that does not return. The result waits for a text in its output, and returns all of that."""
        path = self.cluster.directory / f"{words[0]}.out"
        with path.open("wb") as output:
            process = subprocess.Popen([*self.command, *words], stdout=output)
        self.cluster.cleanup.callback(process.wait)
        self.cluster.cleanup.callback(process.kill)

        def wait(text):
            wait_until(lambda: (text in (printed := path.read_text("utf-8")), printed), f"the client prints {text!r}")
            return path.read_text("utf-8")
        return wait


@pytest.fixture(scope="module")
def rpc_calls(tmp_path_factory):
    return compile_program(tmp_path_factory.mktemp("rpc_calls"), REPOSITORY / "tests/support/rpc_calls.c", *LINK_SHARED)


@pytest.fixture(params=BOTH, ids=lambda program: program.kind)
def agent(request, mixed_cluster):
    return mixed_cluster.agent(request.param, "web-1", "-tag=role=web", profile="local")


@pytest.fixture
def client(rpc_calls, mixed_cluster, agent):
    return Client(rpc_calls, mixed_cluster, agent)


def test_a_filter_matches_whole_values_and_null_matches_everything(mixed_cluster, agent, client):
    def names(*filters):
        return [line.split()[0] for line in client.call("members", *filters).splitlines()]
    mixed_cluster.agent(OURS, "db-1", "-tag=zone=a", join=[agent], profile="local")
    mixed_cluster.wait_all_alive()
    assert names() == names("NULL", "alive") == names("NULL", "NULL", "role", "NULL") == ["db-1", "web-1"]
    assert names("web-.") == names("NULL", "NULL", "zone", "NULL", "role", "w.b") == ["web-1"]
    assert names("NULL", "NULL", "role", "") == ["db-1"]
    assert names("web") == names("NULL", "failed") == names("NULL", "NULL", "role", "we") == []
    client.call("members", "(", fails=True)


def test_tags_are_set_and_deleted_and_a_key_in_both_lists_is_set(agent, client):
    client.call("tags", "zone", "a", "role")
    assert agent.members()["web-1"]["tags"] == {"zone": "a"}
    client.call("tags", "zone", "NULL", "zone")
    assert agent.members()["web-1"]["tags"] == {"zone": ""}


def test_a_stream_follows_a_member_until_a_forced_leave_prunes_it(mixed_cluster, agent, client):
    wait = client.follow("stream")
    wait("subscribed")
    peer = mixed_cluster.agent(OURS, "db-1", "-tag=zone=a", join=[agent], profile="local")
    wait("member-join db-1 alive zone=a\n")
    peer.cli("tags", "-set", "zone=b")
    wait("member-update db-1 alive zone=b\n")
    peer.kill()
    wait("member-failed db-1 failed zone=b\n")
    client.call("force-leave", "db-1")
    wait("member-leave db-1 left zone=b\n")
    assert "db-1" in agent.members()
    client.call("force-leave", "db-1", "prune")
    wait("member-reap db-1")


def test_one_client_responds_to_the_query_of_another(client):
    wait = client.follow("stream", "query:ping")
    wait("subscribed")
    assert client.follow("query", "ping", "role", "NULL")("pong\n") == "web-1: pong\n"
    wait("query ping now\n")


def test_a_monitor_gets_earlier_and_new_lines_from_the_level_info_up(agent, client):
    wait = client.follow("monitor")
    wait("EventMemberJoin: web-1")
    agent.cli("event", "-coalesce=false", "hello")
    assert "[DEBUG]" not in wait("Received event: user-event: hello")
    assert "LOUD" in client.call("monitor", "loud", fails=True)
