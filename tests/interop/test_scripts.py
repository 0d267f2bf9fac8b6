"""Typical shell scripts around `serf` get the same output and exit status from both programs."""

import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from agents import BOTH, OURS, environment

ALIVE = "serf members -format=json -status alive -tag role=web"
SCRIPTS = {
    "an address by jq": ALIVE + " | jq -r .members[].addr | cut -d: -f1",
    "nobody by jq": ALIVE + "x | jq -r .members",
    "an address by awk": "serf members -tag role=web | awk '/alive/ {print $2}' | cut -d: -f1 | paste -sd,",
    "the number of members": "serf members -status=failed | wc -lc",
    "a loop over members": "serf members | while read -r name rest; do serf event \"seen-$name\"; done",
    "a loop over lines": "printf 'a b\\nc\\n' | while read -r x; do serf event -coalesce=false deploy \"$x\"; done",
    "an average": "serf query -timeout=5s load | awk -F: '/Response from/ {sum += $2} END {print sum}'",
    "an answer that is no text": "serf query -timeout=5s bytes | tail -2 | od -c",
    "nothing in the environment": 'env -i "$(command -v serf)" members -rpc-addr="$SERF_RPC_ADDR" | wc -l',
    "a query without an output": "serf query -timeout=300ms load >&-",
    "an event without streams": "serf event deploy <&- >&- 2>&-",
    "a monitor without an output": "timeout 1 serf monitor >&-",
    "an empty variable": "serf join $NOBODY | head -1",
}


@pytest.fixture(scope="module")
def agents(shared_mixed_cluster):
    """One of each kind, with the same name, that don't know each other."""
    handlers = ["-event-handler=query:load=echo 0.42",
                r"-event-handler=query:bytes=printf 'a\tb\033[1m\377\r\n'"]
    return [shared_mixed_cluster.agent(program, "web-1", "-tag=role=web", *handlers, profile="local")
            for program in BOTH]


@pytest.mark.parametrize("script", SCRIPTS.values(), ids=SCRIPTS)
def test_a_script_gets_the_same_from_both(agents, tmp_path, script):
    def outcome(agent):
        directory = tmp_path / agent.kind
        directory.mkdir()
        (directory / "serf").symlink_to(agent.program.path)
        variables = environment(SERF_RPC_ADDR=agent.rpc_address)
        variables["PATH"] = f"{directory}:{variables['PATH']}"
        done = subprocess.run(["bash", "-c", script], env=variables, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=75, check=False)
        return done.returncode, done.stdout.replace(agent.host, "HOST")
    with ThreadPoolExecutor() as pool:
        outcomes = list(pool.map(outcome, agents))
    assert outcomes[0] == outcomes[1]


def test_a_command_prints_its_output_in_one_write(cluster):
    """With `set -o pipefail`, `serf info | grep -q web` fails if the reader is gone before a second one."""
    agent = cluster.agent(OURS, "web-1", "-event-handler=user:x=true #" + "x" * 20000)
    reader, writer = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with reader:
        with writer:
            subprocess.run([OURS.path, "info", f"-rpc-addr={agent.rpc_address}"], stdout=writer,
                           env=environment(), timeout=75, check=True)
        assert len(reader.recv(1 << 20)) > 20000 and reader.recv(1) == b""
