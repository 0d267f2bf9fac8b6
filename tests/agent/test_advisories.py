"""The status mentions misplaced listeners and settings that await a restart, without raising an alert or changing an exit
status. test_failover.py covers unreachable members."""

import contextlib
import json
import re
import socket
import subprocess

import pytest

from agents import OURS, next_port, wait_until
from diagnosis import BUSY_MACHINE, findings, wait_output
from namespace import require_nft

OWN, SECOND, TRANSLATED = "10.0.0.1", "10.0.0.2", "192.0.2.1"


def status(agent):
    return json.loads(agent.cli("status", "-format=json"))


def assert_no_alert(agent):
    assert findings(agent) == []
    for flags in ([], ["-all"]):
        done = agent.run("status", "-check", "-format=json", *flags)
        assert done.returncode == 0 or any(f'"{kind}"' in done.stdout for kind in BUSY_MACHINE)


def reload(agent, config):
    """Replaces the whole configuration, which need not be accepted. Returns the status afterward."""
    agent.config, mark = config, agent.log_mark()
    agent.reload(wait=False)
    agent.wait_log("Reloading", since=mark)
    return status(agent)


# --- settings that await a restart ---


def test_settings_await_a_restart_for_as_long_as_they_differ_from_those_in_use(cluster):
    start = {"suspicion_time": "9s", "failover_time": "1s"}
    agent = cluster.agent(OURS, "a", config=start)
    assert "awaiting_restart" not in reload(agent, {**start, "tags": {"role": "web"}})
    changed = {"failover_time": "1s", "dns_addr": agent.host, "rpc_auth": "secret"}
    expected = {"dns_addr", "rpc_auth", "suspicion_time"}
    for settings in (changed, changed, {**start, "log_format": "invalid"}):
        assert set(reload(agent, settings)["awaiting_restart"]) == expected
    assert set(re.search(r"(?m)^Restart +needed to apply (.*)", agent.cli("status"))[1].split(", ")) == expected
    survey = agent.cli("status", "-all")
    assert "to apply dns_addr on a\n" in survey and "nothing wrong" not in survey and "secret" not in survey
    assert_no_alert(agent)
    assert "awaiting_restart" not in reload(agent, start)
    assert "Restart" not in agent.cli("status") + agent.cli("status", "-all")


# --- misplaced listeners ---


@pytest.fixture(name="listen")
def _listen():
    """Gives the machine two more addresses. Yields a function that listens on some hosts, and returns the port."""
    def change_addresses(verb):
        for address in (OWN, SECOND):
            subprocess.run(["ip", "address", verb, f"{address}/32", "dev", "lo"], check=True)

    def listen(*hosts, port=None, **options):
        port = port or next_port()
        for host in hosts:
            family = socket.AF_INET6 if ":" in host else socket.AF_INET
            stack.enter_context(socket.create_server((host, port), family=family, **options))
        return port
    change_addresses("add")
    with contextlib.ExitStack() as stack:
        stack.callback(change_addresses, "del")
        yield listen


def misplaced(agent):
    return {entry["service"]: entry["actual"].rpartition(":")[0] for entry in status(agent).get("misplaced_listeners", [])}


def wait_misplaced(agent, expected):
    wait_until(lambda: ((seen := misplaced(agent)) == expected, seen), f"the misplaced listeners are {expected}")


def test_a_healthy_service_that_listens_elsewhere_is_reported_and_stays_published(cluster, listen):
    port = listen("127.0.0.1")
    wrong = {"web": f"tcp://127.0.0.1:{port}", "ipv6": {"port": listen("::1"), "check": "true"},
             "unchecked": listen("127.0.0.1"), "other-loopback": f"tcp://127.0.1.1:{listen('127.0.1.1')}",
             "other-interface": f"tcp://{SECOND}:{listen(SECOND)}"}
    right = {"wildcard": f"tcp://127.0.0.1:{listen('0.0.0.0')}", "dual-stack": listen("::", dualstack_ipv6=True),
             "both": f"tcp://127.0.0.1:{listen('127.0.0.1', OWN)}", "forwarded": {"port": listen(), "check": "true"},
             "admin-port": {"port": listen(OWN), "check": f"tcp://127.0.0.1:{listen('127.0.0.1')}"},
             "standby": {"port": listen("127.0.0.1"), "check": {"command": "false", "discovery_only": True}}}
    agent = cluster.agent(OURS, "a", host=OWN, config={"services": {**wrong, **right}})
    expected = {"web": "127.0.0.1", "ipv6": "[::1]", "unchecked": "127.0.0.1", "other-loopback": "127.0.1.1",
                "other-interface": SECOND}
    wait_misplaced(agent, expected)
    sentence = f"listens on 127.0.0.1:{port}, but is published at {OWN}:{port}"
    assert re.search(f"web +{sentence}\n", agent.cli("status")) and f"web on a {sentence}\n" in agent.cli("status", "-all")
    assert agent.cli("services", "web") == f"{OWN}:{port}\n"
    assert_no_alert(agent)

    listen(OWN, port=wrong["unchecked"])
    agent.reload(services={"web": wrong["web"], "unchecked": wrong["unchecked"]})
    wait_misplaced(agent, {"web": "127.0.0.1"})
    assert len(agent.log_lines(rf"\[WARN\] agent: Service web {sentence}")) == 1


def test_behind_nat_any_address_of_the_machine_will_do(cluster, listen):
    services = {"loopback": listen("127.0.0.1"), "private": listen("127.0.0.1", SECOND), "wildcard": listen("0.0.0.0")}
    local_trial = cluster.agent(OURS, "b", config={"services": services})
    agent = cluster.agent(OURS, "a", f"-advertise={TRANSLATED}", host=OWN, config={"services": services})
    wait_misplaced(agent, {"loopback": "127.0.0.1"})
    assert misplaced(local_trial) == {}, "a member with a loopback address is not examined"


def test_a_check_at_the_published_address_proves_that_the_port_is_forwarded(cluster, listen):
    require_nft()
    port = listen("127.0.0.1")
    rules = f"""table ip forwarded {{
        chain output {{ type nat hook output priority 0; ip daddr {OWN} tcp dport {port} dnat to 127.0.0.1; }}
    }}"""
    subprocess.run(["nft", "-f", "-"], input=rules, text=True, check=True)
    try:
        services = {"proven": f"tcp://{OWN}:{port}", "unproven": f"tcp://127.0.0.1:{port}"}
        agent = cluster.agent(OURS, "a", host=OWN, config={"services": services})
        agent.cli("wait", "-service=proven")
        wait_misplaced(agent, {"unproven": "127.0.0.1"})
    finally:
        subprocess.run(["nft", "delete", "table", "ip", "forwarded"], check=True)


# --- the response to `serf status -all` ---


def test_advisories_that_do_not_fit_leave_space_for_the_findings(cluster, listen):
    services = {f"service-{number}": listen("127.0.0.1") for number in range(12)}
    agent = cluster.agent(OURS, "a", host=OWN, config={"services": {**services, "db": {"port": 1, "check": "exit 7"}}})
    survey = wait_output(agent, "Advisories +did not all fit into the response of a\n", "status", "-all")
    assert "Check of service db is failing: exit status 7" in survey and "Listener " in survey
    assert set(misplaced(agent)) == set(services)
