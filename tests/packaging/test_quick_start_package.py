"""Follows docs/quick-start.md on two Debian machines under systemd, right after the package has been installed."""

import contextlib

import pytest

import quick_start
from machine import booted

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.slow]


def test_the_quick_start_works_after_installing_the_package(private_network, tmp_path_factory):
    addresses = {"first": "10.0.0.1", "second": "10.0.0.2"}
    with booted(addresses, tmp_path_factory.mktemp("machines")) as (first, second), contextlib.ExitStack() as cleanup:
        for machine in (first, second):
            machine.must("sudo apt install -y ./cserf_*.deb python3 && serf members")
            machine.must(quick_start.STOP_PACKAGED_AGENT)
        terminals = {number: cleanup.enter_context(quick_start.terminal(machine.command(quick_start.SHELL)))
                     for number, machine in enumerate([first, first, first, first, second], start=1)}
        quick_start.follow_on_one_machine(terminals)

        terminals[5].check(quick_start.SAVE_CONFIGURATION)
        key = first.must("serf keygen").strip()
        for number, command, output in quick_start.steps("Add a second machine"):
            terminals[number].check(command.replace("=KEY", f"={key}"), output)
        second.must("sudo ip link set host0 down")
        terminals[2].check("serf services web", "10.0.0.1:8080")
