"""Without namespaces, the local cluster shares its ports with the machine's other programs."""

import socket
import subprocess

import pytest

from local_cluster import BINARY

pytestmark = pytest.mark.usefixtures("private_network")


@pytest.mark.parametrize("port", [7946, 7373, 7374])
def test_a_taken_port_of_the_agents_is_named(cluster, port):
    with socket.create_server(("0.0.0.0", port)):
        done = cluster.command("up", "--mode", "loopback", "--binary", BINARY)
    assert done.returncode == 1 and f"port {port} is in use" in done.stderr


def test_the_demo_works_beside_a_web_server_and_a_local_agent(cluster):
    with socket.create_server(("0.0.0.0", 8080)), socket.create_server(("127.0.0.1", 7373)):
        cluster.up("--mode", "loopback", "--replicas", "4")
        with subprocess.Popen(cluster.words("demo", "--pause", "0"), stdout=subprocess.PIPE, text=True) as demo:
            is_discovered = any(line.endswith(":8081\n") for line in demo.stdout)
            demo.kill()
    assert is_discovered
