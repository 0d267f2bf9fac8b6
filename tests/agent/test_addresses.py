"""Addresses have the same syntax everywhere: in flags, files, environment variables, commands and joins."""

import json
import os
import signal
import socket
import subprocess
import time

import pytest

from agents import OURS, environment, listening, next_host, run, wait_until
from dns_client import ask

IP_FREEBIND = 15  # of <linux/in.h>: the machine does not have the address yet

WRONG = {
    "10.0.0.1:65536": "invalid port",
    "10.0.0.1:-1": "invalid port",
    "10.0.0.1:no-such-service": "unknown port",
    "[::1": "missing ']' in address",
    "[::1]80": "missing port in address",
    "a]:1": "unexpected bracket in address",
    "10.0.0.1:5:6": "too many colons in address; write host:port, and an IPv6 address in brackets",
    "http://10.0.0.1:7946/": "too many colons in address; leave out http:// and write 10.0.0.1:7946",
}
FLAGS = ["-bind", "-advertise", "-rpc-addr", "-http-addr", "-join"]
KEYS = ["bind", "advertise", "rpc_addr", "http_addr"]


def start(*flags, env=None):
    """Runs an agent that is expected to exit by itself."""
    host = next_host()
    return run(OURS, "agent", "-node=x", f"-rpc-addr={host}:7373", *flags, env=env)


def says(done, reason):
    return done.returncode == 1 and reason in done.stdout + done.stderr


@pytest.mark.parametrize("text", WRONG)
def test_an_invalid_address_gives_the_same_error_everywhere(text, tmp_path):
    reason, heard = WRONG[text], {}
    for flag in FLAGS:
        bind = [] if flag == "-bind" else [f"-bind={next_host()}"]
        heard[flag] = start(*bind, f"{flag}={text}")
    for key in KEYS:
        file = tmp_path / f"{key}.json"
        file.write_text(json.dumps({key: text}), "utf-8")
        bind = [] if key == "bind" else [f"-bind={next_host()}"]
        heard[key] = run(OURS, "agent", "-node=x", *bind, f"-config-file={file}")
    heard["variable"] = start(env=environment(SERF_AGENT_BIND=text))
    heard["members"] = run(OURS, "members", f"-rpc-addr={text}")
    heard["health"] = run(OURS, "health", f"-http-addr={text}")
    assert not {door: done for door, done in heard.items() if not says(done, reason)}


@pytest.mark.parametrize("text", WRONG)
def test_check_config_reports_an_unusable_join_address(text):
    done = run(OURS, "agent", "-check-config", "-retry-join=10.0.0.1", f"-retry-join={text}")
    assert f"'{text}' in retry_join cannot be joined: " in done.stdout + done.stderr
    assert WRONG[text] in done.stdout + done.stderr


@pytest.mark.parametrize("text", WRONG)
def test_the_join_command_gives_the_same_error(cluster, text):
    agent = cluster.agent(OURS)
    done = run(OURS, "join", f"-rpc-addr={agent.rpc_address}", text)
    assert says(done, WRONG[text]), done


def test_join_accepts_every_address_form(cluster):
    peer, first = cluster.agent(OURS), cluster.agent(OURS)
    for text in ["{0}", "{0}:7946", "{0}:", "[{0}]", "[{0}]:7946", "{1}/{0}", "{1}/{0}:7946",
                 " {0}:7946\n", "{0}:+07946", "::ffff:{0}", "[::ffff:{0}]:7946"]:
        done = run(OURS, "join", f"-rpc-addr={first.rpc_address}", text.format(peer.host, peer.name))
        assert "by contacting 1 nodes" in done.stdout, (text, done)


def test_a_port_may_be_the_name_of_a_service(cluster):
    peer = cluster.prepare(OURS, "peer")
    peer.port = "http"
    peer.start()
    first = cluster.agent(OURS)
    done = run(OURS, "join", f"-rpc-addr={first.rpc_address}", f"{peer.host}:http")
    assert "by contacting 1 nodes" in done.stdout, done
    assert f"{peer.host}:80 " in run(OURS, "members", f"-rpc-addr={first.rpc_address}").stdout


@pytest.fixture
def machine(private_network):
    """Replaces the machine's address with a new one."""
    given = []

    def change_to(address):
        while given:
            subprocess.run(["ip", "address", "del", f"{given.pop()}/24", "dev", "lo"], check=True)
        if address:
            subprocess.run(["ip", "address", "add", f"{address}/24", "dev", "lo", "label", "lo:s"], check=True)
            given.append(address)
    yield change_to
    change_to(None)


@pytest.mark.parametrize("flags", [[], ["-iface=lo:s"]], ids=["every address", "interface"])
def test_an_agent_follows_the_address_that_it_chose_itself(cluster, machine, flags):
    machine("10.5.0.1")
    agent = cluster.agent(OURS, "first", *flags, host="0.0.0.0")
    machine("10.5.0.2")
    agent.wait_log(r"\[INFO\] agent: The address of this machine is 10\.5\.0\.2 now: advertising it in place of "
                   r"10\.5\.0\.1")
    assert agent.members()["first"]["addr"] == "10.5.0.2:7946"
    cluster.agent(OURS, "second", join=["10.5.0.2:7946"], port=7950, rpc_port=7374)
    wait_until(lambda: "second" in agent.members(), "the newcomer is known")


def test_an_agent_that_cannot_follow_its_address_says_why(cluster, machine):
    machine("10.5.0.1")
    agent = cluster.agent(OURS, "first", "-iface=lo:s", host="0.0.0.0")
    with socket.socket() as taken:
        taken.setsockopt(socket.SOL_IP, IP_FREEBIND, 1)
        taken.bind(("10.5.0.3", 7946))
        machine("10.5.0.3")
        agent.wait_log(r"\[ERR\] agent: The address of this machine is 10\.5\.0\.3 now, but this member still uses "
                       r"10\.5\.0\.1, .* address already in use; restart the agent")


def test_a_member_that_advertises_the_address_of_another_one_is_warned_of(cluster):
    first = cluster.agent(OURS, "first")
    cluster.agent(OURS, "second", f"-advertise={first.address}", join=[first])
    first.wait_log(rf"\[WARN\] agent: Member second advertises the address of this member, {first.address}, ")


# --- subnets ---

def test_a_subnet_means_this_machines_address_in_files_flags_and_variables(cluster, machine):
    machine("10.5.0.1")
    agents = [cluster.agent(OURS, "flag", "-bind=10.5.0.0/24:7001"),
              cluster.agent(OURS, "file", "-bind=:7002", config={"advertise": "10.5.0.0/24"}),
              cluster.prepare(OURS, "variable", "-bind=:7003")]
    agents[2].variables = {"SERF_AGENT_ADVERTISE": "10.0.0.0/8:8003"}
    agents[2].start()
    assert [agent.members()[agent.name]["addr"] for agent in agents] == ["10.5.0.1:7001", "10.5.0.1:7002", "10.5.0.1:8003"]
    agents[0].process.send_signal(signal.SIGHUP)
    agents[0].wait_log("Reloading configuration")
    assert agents[0].members() and not agents[0].log_lines("Invalid")


@pytest.mark.parametrize("key", ["bind", "advertise"])
def test_a_subnet_without_a_match_is_an_error_that_lists_the_addresses(machine, key):
    machine("10.5.0.1")
    for check in ([], ["-check-config"]):
        done = start(f"-{key}=10.6.0.0/24", *check)
        assert says(done, f"Invalid {key} address: this machine has no address in 10.6.0.0/24; it has "), done
        assert says(done, "10.5.0.1/24 on lo:s") and says(done, f"from: flag -{key}"), done


@pytest.mark.parametrize("flags, advertised", [(["-bind=10.5.0.0/24"], "10.5.0.2"), (["-advertise=10.5.0.0/24"], "10.5.0.2"),
                                               (["-bind=10.5.0.0/24", "-advertise=10.9.9.9"], "10.9.9.9")],
                         ids=["bind", "advertise", "bind behind NAT"])
def test_an_agent_follows_its_address_within_the_subnet(cluster, machine, flags, advertised):
    machine("10.5.0.1")
    agent = cluster.agent(OURS, "first", *flags, host="0.0.0.0")
    machine("10.5.0.2")
    agent.wait_log(r"The address of this machine is 10\.5\.0\.2 now")
    assert agent.members()["first"]["addr"] == f"{advertised}:7946"
    assert listening("10.5.0.2", 7946)


@pytest.fixture
def ip(private_network):
    """Runs commands of `ip` on a machine with the interfaces lan0 and vpn0."""
    def batch(*commands):
        subprocess.run(["ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)
    batch("link add vpn0 type veth peer name lan0", "link set vpn0 up", "link set lan0 up")
    yield batch
    batch("link del vpn0")


OWN, FLOATING = "fd00:5::5/64 nodad", "fd00:5::99/64 nodad"
DEPRECATED = FLOATING + " preferred_lft 0"
MATCHES = {
    "IPv4": (["10.5.0.5/24", "10.5.0.99/24"], "-bind=10.5.0.0/24", "10.5.0.5"),
    "newer": ([OWN, FLOATING], "-bind=fd00:5::/64", "[fd00:5::5]"),
    "deprecated and newer": ([OWN, DEPRECATED], "-advertise=fd00:5::/64", "[fd00:5::5]"),
    "deprecated and older": ([DEPRECATED, OWN], "-bind=fd00:5::/64", "[fd00:5::5]"),
    "deprecated beside DHCPv6": (["fd00:5::5/128 nodad", DEPRECATED], "-bind=fd00:5::/64", "[fd00:5::5]"),
    "deprecated on the interface": ([OWN, DEPRECATED], "-iface=lan0", "[fd00:5::5]"),
    "deprecated without a setting": ([OWN, DEPRECATED], "-bind=0.0.0.0", "[fd00:5::5]"),
    "deprecated but alone": ([DEPRECATED], "-bind=fd00:5::/64", "[fd00:5::99]"),
    "deprecated but named": ([OWN, DEPRECATED], "-bind=fd00:5::99/64", "[fd00:5::99]"),
}


@pytest.mark.parametrize("addresses, flag, chosen", MATCHES.values(), ids=MATCHES)
def test_the_machines_own_address_is_preferred_to_a_floating_one(cluster, ip, addresses, flag, chosen):
    if ":" in chosen and not os.path.exists("/proc/net/if_inet6"):
        pytest.skip("this machine has no IPv6")
    add_one_by_one(ip, *addresses)
    assert cluster.agent(OURS, "a", "-bind=0.0.0.0", flag).members()["a"]["addr"] == f"{chosen}:7946"


needs_ipv6 = pytest.mark.skipif(not os.path.exists("/proc/net/if_inet6"), reason="this machine has no IPv6")
TIMESTAMP_STEP_S = 0.01


def add_one_by_one(ip, *addresses):
    for address in addresses:
        ip(f"address add dev lan0 {address}")
        time.sleep(3 * TIMESTAMP_STEP_S)


@needs_ipv6
@pytest.mark.parametrize("flag, chosen", [("-bind=fd00:5::/64", 5), ("-iface=lan0", 6), ("-bind=0.0.0.0", 6)])
def test_the_ages_of_equal_ipv6_addresses_decide(cluster, ip, flag, chosen):
    add_one_by_one(ip, *(f"fd00:5::{host}/64 nodad" for host in (5, 1, 9, 6)))
    assert cluster.agent(OURS, "a", "-bind=0.0.0.0", flag).members()["a"]["addr"] == f"[fd00:5::{chosen}]:7946"


@needs_ipv6
@pytest.mark.parametrize("flag", ["-iface=lan0", "-bind=0.0.0.0"])
def test_a_temporary_ipv6_address_loses(cluster, ip, flag):
    try:
        with open("/proc/sys/net/ipv6/conf/lan0/use_tempaddr", "w", encoding="ascii") as setting:
            setting.write("2")
    except OSError:
        pytest.skip("/proc/sys is read-only")
    ip(f"address add dev lan0 {OWN} mngtmpaddr")
    wait_until(lambda: bool(subprocess.check_output(["ip", "-6", "address", "show", "lan0", "temporary"])),
               "the kernel has added a temporary address")
    assert cluster.agent(OURS, "a", "-bind=0.0.0.0", flag).members()["a"]["addr"] == "[fd00:5::5]:7946"


@pytest.mark.parametrize("address", ["10.5.0.1", "10.6.0.2"], ids=["unchanged", "changed"])
def test_dns_templates_and_mdns_publish_the_current_address(cluster, ip, tmp_path, address):
    ip("address add 10.5.0.1/24 dev lan0")
    agent = cluster.agent(OURS, "first", "-bind=0.0.0.0", "-discover=blue", "-dns-addr=127.0.0.1", "-tag=svc:web=80:passing")
    template, rendered = tmp_path / "template", tmp_path / "rendered"
    template.write_text("{{each service=web}}{{ip}}{{end}}", "ascii")

    def wait_published(expected):
        wait_until(lambda: rendered.exists() and rendered.read_text("ascii") == expected, f"the file has {expected}")
        for name in "first.node.serf", "web.service.serf":
            assert ask("127.0.0.1", name).texts == [expected]

    with agent.background("render", template, rendered):
        wait_published("10.5.0.1")
        ip("address del 10.5.0.1/24 dev lan0", f"address add {address}/24 dev lan0")
        wait_published(address)
    second = cluster.agent(OURS, "second", "-bind=0.0.0.0:7950", "-discover=blue")
    assert f"{address}:7946" in second.wait_log(r"joining: .*:7946")[0]


# --- warnings about the address ---

def warnings(*flags):
    done = start("-check-config", *flags)
    assert done.returncode == 0, done
    return [line for line in done.stdout.splitlines() if "Warning" in line or "[WARN]" in line]


@pytest.fixture
def two_networks(ip):
    """The automatic address is 10.7.0.5, because its subnet is the larger one."""
    ip("address add 10.7.0.5/16 dev vpn0", "address add 10.8.0.5/24 dev lan0")


@pytest.mark.parametrize("carrier, vpn", [(30, 32), (10, 32), (30, 10)])
@pytest.mark.parametrize("flag", ["-bind", "-advertise"])
def test_a_subnet_that_matches_two_networks_draws_the_warning_about_the_route(ip, flag, carrier, vpn):
    ip(f"address add 100.72.2.9/{carrier} dev lan0", f"address add 100.101.0.2/{vpn} dev vpn0",
       "route add default dev lan0", "route add 100.101.0.1 dev vpn0")
    [warning] = warnings(f"{flag}=100.64.0.0/10", "-retry-join=100.101.0.1")
    assert "cannot reach 100.72.2.9, set bind to 100.101.0.2 " in warning
    assert warnings(f"{flag}=100.64.0.0/10", "-bind=100.101.0.2", "-retry-join=100.101.0.1") == []


def test_a_subnet_that_leaves_no_doubt_draws_no_warning(two_networks):
    assert warnings("-bind=10.7.0.0/16", "-retry-join=10.8.0.1") == []
    assert warnings("-bind=10.0.0.0/8", "-retry-join=10.7.0.1") == []
    assert warnings("-bind=10.0.0.0/8", "-iface=vpn0", "-retry-join=10.8.0.1") == []


@pytest.mark.parametrize("seed", ["-retry-join=10.8.0.1", "-join=db/10.8.0.1:8000", "-retry-join=10.8.0.1|10.7.0.1"])
def test_check_config_warns_if_the_route_to_a_seed_node_leaves_from_another_address(two_networks, seed):
    [warning] = warnings(seed)
    assert ("advertises 10.7.0.5, but its route to the seed node 10.8.0.1 leaves from 10.8.0.5; if other members cannot "
            "reach 10.7.0.5, set bind to 10.8.0.0/24 ") in warning
    assert "set bind to 10.8.0.0/24:8000 " in warnings(seed, "-bind=:8000")[0]


def test_a_second_network_alone_or_a_stated_address_draws_no_warning(two_networks):
    for flags in (["-retry-join=10.7.0.1"], ["-retry-join=localhost"], ["-retry-join=10.8.0.1", "-iface=vpn0"],
                  ["-retry-join=10.8.0.1", "-advertise=10.7.0.5"], ["-retry-join=10.8.0.1", "-bind=10.8.0.0/24"]):
        assert warnings(*flags) == [], flags


def test_a_loopback_bind_with_remote_seed_nodes_is_named_with_its_file(two_networks, tmp_path):
    (tmp_path / "serf.json").write_text('{"bind": "127.0.0.1"}', "utf-8")
    (tmp_path / "cluster.json").write_text(
        '{"bind": "0.0.0.0", "advertise": "10.8.0.5", "retry_join": ["10.8.0.1", "10.8.0.2", "10.8.0.5"]}', "utf-8")
    [warning] = warnings(f"-config-dir={tmp_path}")
    assert "bind selects the loopback address 127.0.0.1, but seed nodes are on other machines (10.8.0.1, 10.8.0.2)" in warning
    assert f"from: bind in {tmp_path}/serf.json" in warning
    assert warnings("-bind=127.0.0.1", "-retry-join=127.0.0.2,localhost,10.8.0.5") == []


def test_a_global_address_that_serf_counts_as_private_draws_the_plaintext_warning(private_network):
    [warning] = warnings("-advertise=2001:470::5")
    assert "Binding to public address without encryption!" in warning
    assert warnings("-advertise=fd00::5") == []
