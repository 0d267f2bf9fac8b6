"""`serf setup` on servers as people rent them: with public addresses, booting in any order, restored from an image, and
shared with other users."""

import contextlib
import json
import re

import pytest

from agents import timeout_after
from machine import booted, on_each
from manual import code_block
from setup_steps import KEYRING, SERVICE, block, form_cluster, fresh_site, refusal, set_up, start_application, unchanged
from walkthrough import PUBLIC_ADDRESSES

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

KEY, OTHER_KEY = "MDEyMzQ1Njc4OWFiY2RlZg==", "ZmVkY2JhOTg3NjU0MzIxMA=="
JOIN = "join -seeds=203.0.113.1"
GOSSIP_ADDRESS = "ss -Hltn 'sport = :7946' | awk '{print $4}'"


@pytest.fixture(scope="module")
def machines(tmp_path_factory, private_network):
    with booted(PUBLIC_ADDRESSES, tmp_path_factory.mktemp("machines")) as machines:
        on_each(machines, lambda machine: machine.must("sudo apt install -y busybox-static haproxy nftables"))
        yield machines


@pytest.fixture
def site(machines):
    return fresh_site(machines)


def settings(machine):
    return json.loads(machine.must("sudo cat /etc/serf/cluster.json"))


@contextlib.contextmanager
def rebooted_with(machine, *network):
    machine.power_off()
    machine.set_network(*network)
    machine.boot()
    try:
        yield
    finally:
        machine.power_off(graceful=False)
        machine.set_network(f"Address={machine.address}/24")


# --- addresses ---


def test_every_command_works_with_only_a_public_ipv6_address(site):
    lb, web, _ = site.machines
    with rebooted_with(lb, "Address=2001:db8::1/64"), rebooted_with(web, "Address=2001:db8::2/64"):
        form_cluster(lb, web)
        start_application(web)
        assert "published at [2001:db8::2]:8000" in set_up(web, SERVICE)
        set_up(lb, "proxy web")
        web.wait("curl -f 'http://[2001:db8::1]/'")
        assert "has joined" in set_up(web, "join -seeds=2001:db8::1", set_up(lb, "token"))


def test_setup_chooses_again_if_its_address_is_gone_but_keeps_the_users_choice(site):
    first, second, third = site.machines
    token = form_cluster(first, second)
    set_up(third, "join -bind=203.0.113.0/24", token)
    first.must("sudo ip route replace 198.51.100.0/24 dev host0")
    route = ("[Route]", "Destination=203.0.113.0/24")
    with rebooted_with(second, "Address=198.51.100.2/32", *route):
        assert "web-1 is at 198.51.100.2:7946" in set_up(second, "join", token)
    with rebooted_with(third, "Address=198.51.100.3/32", *route):
        assert "no address in 203.0.113.0/24" in third.run("sudo serf setup join", token).stderr


def test_a_join_works_on_a_path_that_drops_large_packets(site):
    first, second, _ = site.machines
    token = form_cluster(first)
    first.must("sudo ip link set host0 gso_max_segs 1; for i in $(seq 8); do "
               "sudo serf event -coalesce=false note $(head -c 300 /dev/urandom | base64 -w0); done")
    block(second, "iifname host0 meta length > 1400 drop")
    assert "cluster of 2 members" in set_up(second, "join", token)


# --- -seeds ---


def test_one_command_forms_the_cluster_with_the_seed_last_and_repeats_without_a_change(site):
    lb, web, proxy = site.machines
    command = "join -seeds=lb-1,unknown.invalid"
    for machine in site.webs:
        machine.must("echo 203.0.113.1 lb-1 | sudo tee -a /etc/hosts")
    printed = on_each(site.webs, lambda machine: set_up(machine, command, KEY))
    assert all("has not joined" in each and "Nothing has changed" not in each for each in printed)
    start_application(web)
    assert "web is healthy" in set_up(web, SERVICE)
    set_up(proxy, "proxy web")
    printed.append(set_up(lb, command, f"\ufeff{KEY}\r\n"))
    assert settings(lb)["retry_join"] == ["203.0.113.1:7946", "unknown.invalid"]
    lb.must("sudo serf wait -alive=3")
    lb.wait(f"curl -f http://{proxy.address}/")
    for machine, secret in zip(site.machines, (KEY, KEY, set_up(lb, "token"))):
        with unchanged(machine):
            printed.append(set_up(machine, command, secret))
        assert "Nothing has changed" in printed[-1] and "has joined" in printed[-1]
        printed.append(machine.must("sudo journalctl"))
    assert not re.search(f"{KEY}|serf-token", "".join(printed))


def test_a_join_with_seeds_fails_only_if_the_name_is_taken_or_no_answering_seed_accepts_the_key(site):
    first, second, third = site.machines
    set_up(first, JOIN, KEY)
    assert "wrong key" in refusal(second, JOIN + ",203.0.113.3", OTHER_KEY)
    assert "add -seeds" in refusal(second, "join", KEY)
    assert "expected a key" in refusal(second, JOIN, KEY[:-4])
    second.write("/etc/serf/local.json", '{"node_name": "lb-1"}')
    assert "duplicate name" in refusal(second, JOIN, KEY)
    second.write("/etc/serf/local.json", "{}")

    third.must("sudo systemd-run --unit=app -p Type=notify serf agent -bind=203.0.113.3 -rpc-addr=none")
    assert "does not answer as a member" in refusal(second, "join -seeds=203.0.113.3", KEY)
    assert "has joined" in set_up(second, "join -seeds=203.0.113.3,203.0.113.1", KEY)


def test_a_join_through_a_tcp_load_balancer_warns_only_if_udp_is_closed_on_the_member_behind_it(site):
    first, second, balancer = site.machines
    set_up(first, JOIN, KEY)
    balancer.write("/srv/seeds.cfg", f"listen seeds\n  bind {balancer.address}:7946\n  server first {first.address}:7946\n")
    balancer.must("sudo systemd-run --unit=app -p Type=notify haproxy -Ws -f /srv/seeds.cfg")
    printed = set_up(second, f"join -seeds={balancer.address}", KEY)
    assert "has joined" in printed and "UDP" not in printed
    block(first, "udp dport 7946 drop")
    for seed in balancer, first:
        assert f"{first.address}:7946: the UDP port is closed" in set_up(second, f"join -seeds={seed.address}", KEY)


def test_a_first_machine_that_is_rebuilt_rejoins_its_cluster(site):
    for machine in site.machines:
        set_up(machine, JOIN, KEY)
    set_up(fresh_site([site.lb]).lb, JOIN, KEY)
    site.lb.must(f"sudo serf wait -alive=3 -timeout={timeout_after(60)}s")


# --- tokens and keys ---


def test_a_join_with_a_token_saves_the_live_members_as_seeds(site):
    token = form_cluster(*site.machines[:2])
    set_up(site.webs[1], "join", token)
    assert sorted(settings(site.webs[1])["retry_join"]) == [f"{address}:7946" for address in PUBLIC_ADDRESSES.values()]


def test_a_member_accepts_a_token_with_its_secondary_key(site):
    token = form_cluster(*site.machines[:2])
    for step in ("install", "use"):
        site.lb.must(f"sudo serf keys -{step}=-", KEY)
    with unchanged(site.webs[0]):
        set_up(site.webs[0], "join", token)


def test_a_machine_that_is_off_during_a_rotation_is_named_and_recovers_as_the_messages_say(site):
    first, second, _ = site.machines
    for machine in (first, second):
        set_up(machine, JOIN, KEY)
    second.power_off()
    for step, key in (("install", OTHER_KEY), ("use", OTHER_KEY), ("remove", KEY)):
        assert first.run(f"sudo serf keys -{step}=-", key).returncode == (step != "install")
        assert "web-1" in first.must(f"sudo serf keys -force -{step}=- 2>&1", key)
    second.boot()
    advised = re.findall(r'"(sudo serf keys \S+)"', refusal(second, JOIN, OTHER_KEY))
    assert advised == re.findall(r"\$ (.*)", code_block("encryption.md", "sudo serf keys -install"))
    for command in advised:
        second.must(command, OTHER_KEY)
    first.must("sudo serf wait -alive=2")


def test_no_command_prints_a_token_for_an_agent_with_a_label(site):
    form_cluster(site.lb)
    site.lb.write("/etc/serf/local.json", '{"label": "shop"}')
    site.lb.must("sudo systemctl restart serf")
    for printed in (set_up(site.lb, "cluster"), refusal(site.lb, "token")):
        assert "has a label" in printed and "serf-token" not in printed


# --- an agent is never left open ---


def test_the_default_configuration_is_removed_only_after_the_new_one_is_written(site):
    assert re.findall(r"(?m)^(Wrote|Linked|Removed) ", set_up(site.lb, "cluster")) == ["Wrote", "Linked", "Wrote", "Removed"]


def test_the_agent_stays_down_until_a_lost_cluster_file_is_restored(site):
    lb, web, _ = site.machines
    form_cluster(lb, web)
    web.must("sudo rm /etc/serf/cluster.json")
    assert web.run("sudo systemctl reload serf").returncode != 0
    assert web.run("sudo systemctl restart serf").returncode != 0
    assert web.must(GOSSIP_ADDRESS) == ""
    web.wait("sudo journalctl --unit=serf --grep='cluster.json is missing'")
    web.must(re.search(r'"(sudo cp .*)"', web.journal())[1])
    web.must("sudo systemctl restart serf && sudo serf wait -alive=2")


def test_undoing_a_setup_that_found_no_configuration_leaves_the_agent_on_loopback(site):
    machine = site.lb
    form_cluster(machine)
    machine.must("sudo sed -i s/7374/9100/ /etc/serf/cluster.json && sudo systemctl restart serf")
    start_application(machine, "7374")
    assert "systemctl disable --now serf" in refusal(machine, "cluster -bind=203.0.113.1")
    machine.must("sudo rm /etc/serf/cluster.json")
    assert "any machine can join it" in refusal(machine, "join")
    assert "only on loopback" in machine.run("sudo serf setup cluster").stderr
    assert machine.must(GOSSIP_ADDRESS) == "127.0.0.1:7946\n"
    assert "Warning" not in refusal(machine, "join")
    machine.must(f"sudo systemctl stop app7374 && sudo test -e {KEYRING}")
    set_up(machine, "cluster")
    assert machine.must(GOSSIP_ADDRESS) == "203.0.113.1:7946\n"


def test_repeating_setup_repairs_the_link_to_the_sandbox_but_does_not_restore_a_removed_one(site):
    machine, link = site.lb, "/etc/systemd/system/serf.service.d/sandbox.conf"
    form_cluster(machine)
    move = f"for root in / /var/lib/serf-setup; do ln -sf /usr/local/share/cserf/sandbox.conf $root{link}; done"
    for change, expected in ((move, "yes"), (f"rm {link}", "no")):
        machine.must("sudo sh -e", f"{change}; systemctl daemon-reload")
        set_up(machine, "cluster")
        assert machine.must("systemctl show --value -p NoNewPrivileges serf").strip() == expected


# --- the drain at shutdown ---


def journal_of_a_reboot(machine):
    machine.must("sudo journalctl --sync && sudo journalctl --lines=1 --cursor-file=/srv/cursor")
    machine.power_off()
    machine.boot()
    return machine.must("sudo journalctl --cursor-file=/srv/cursor")


def test_a_scope_outlives_the_drain_even_after_another_service_was_removed(site):
    form_cluster(site.lb)
    for command in ("service web 8000", "service api 3000", "service -remove api"):
        set_up(site.lb, command)
    site.lb.must("sudo systemd-run --unit=app systemd-run --scope --unit=container setsid --fork sleep infinity")
    site.lb.wait("systemctl is-active container.scope")
    assert re.search(r"(?s)is in maintenance.*Stopped serf-drain.*Stopping container.scope", journal_of_a_reboot(site.lb))


def test_a_connection_that_stays_open_ends_the_drain_within_the_units_time_limit(site):
    form_cluster(site.lb)
    set_up(site.lb, "service web 8000")
    site.lb.must("sudo systemd-run --unit=app busybox httpd -f -p 8000 -h /srv/web")
    site.lb.must("sudo systemd-run --unit=app-user bash -c 'until exec 3<>/dev/tcp/127.0.0.1/8000; do sleep 1; done; sleep 999'")
    site.lb.wait("ss -Htn state established 'sport = :8000' | grep .")
    journal = journal_of_a_reboot(site.lb)
    assert re.search(r"(?s)port 8000 still had connections.*serf-drain.service: Deactivated successfully.*Stopping app.service",
                     journal), journal


def test_a_machine_drains_while_a_job_from_its_boot_is_still_running(site):
    machine = site.webs[1]
    form_cluster(machine)
    set_up(machine, "service web 8000")
    machine.write("/etc/systemd/system/backup.service",
                  "[Service]\nType=oneshot\nExecStart=sleep 600\n[Install]\nWantedBy=multi-user.target\n")
    machine.must("sudo systemctl enable backup")
    machine.power_off()
    machine.boot(until="systemctl is-active serf")
    machine.must("sudo rm /etc/systemd/system/multi-user.target.wants/backup.service; systemctl list-jobs | grep backup")
    machine.must("sudo serf wait -service=web")
    assert "This machine is in maintenance" in journal_of_a_reboot(machine)


def test_starting_a_unit_during_the_drain_closes_no_ordering_cycle(site):
    form_cluster(site.lb)
    set_up(site.lb, "service web 8000")
    errors = site.lb.run("sudo sh", "systemctl poweroff; until serf maint | grep -q '^This'; do sleep 0.1; done; "
                                    "for i in 1 2 3 4 5 6; do systemd-run true; done").stderr
    site.lb.power_off()
    assert "destructive" in errors and "cyclic" not in errors
