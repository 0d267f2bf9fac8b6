"""The stop command of serf-drain.service, with a stand-in for systemctl. tests/machines has real shutdowns."""

import socket
import subprocess

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, environment, next_port, timeout_after, wait_until

DRAIN_MIN_S, DRAIN_MAX_S = 5, 15


@pytest.fixture
def server():
    with socket.create_server(("127.0.0.1", next_port())) as listener:
        yield listener


@pytest.fixture
def shut_down(cluster, tmp_path, server):
    """Starts an agent with three services, and returns a function that begins the drain."""
    (tmp_path / "lib/serf").mkdir(parents=True)
    (tmp_path / "systemctl").write_text("#!/bin/sh\necho stopping\n")
    (tmp_path / "systemctl").chmod(0o755)
    services = {"api": next_port(), "queue": {"check": "true"}, "web": server.getsockname()[1]}
    cluster.agent(OURS, "web-1", f"-rpc-addr=unix:{tmp_path}/lib/serf/rpc.sock", config={"services": services})

    def begin():
        process = subprocess.Popen(
            ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /var/lib && exec "$@"', tmp_path / "lib",
             "sh", REPOSITORY / "packaging/scripts/drain-at-shutdown", OURS.path],
            env=environment(PATH=f"{tmp_path}:/usr/bin:/bin"), stdout=subprocess.PIPE, text=True)
        cluster.cleanup.callback(process.wait)
        cluster.cleanup.callback(process.kill)
        assert process.stdout.readline() == "This machine is in maintenance\n"
        return process
    return begin


def assert_outlasts(drain, seconds):
    with pytest.raises(subprocess.TimeoutExpired):
        drain.wait(seconds)


def test_the_drain_lasts_until_a_request_in_flight_has_ended(shut_down, server):
    with socket.create_connection(server.getsockname()), server.accept()[0]:
        drain = shut_down()
        assert_outlasts(drain, DRAIN_MIN_S + 2)
    assert drain.communicate(timeout=TIMEOUT_S)[0] == "" and drain.returncode == 0


def test_without_a_request_the_proxies_still_get_their_time_and_other_ports_do_not_count(shut_down):
    with socket.create_server(("127.0.0.1", next_port())) as other, socket.create_connection(other.getsockname()):
        drain = shut_down()
        assert_outlasts(drain, DRAIN_MIN_S - 3)
        assert drain.communicate(timeout=TIMEOUT_S)[0] == "" and drain.returncode == 0


@pytest.mark.slow
def test_a_connection_that_stays_open_does_not_hold_up_the_shutdown_for_good(shut_down, server):
    with socket.create_connection(server.getsockname()):
        drain = shut_down()
        wait_until(lambda: drain.poll() == 0, "the drain gives up", timeout_after(DRAIN_MAX_S))
        assert drain.stdout.read() == f"Notice: port {server.getsockname()[1]} still had connections after 15s\n"
