"""Follows docs/quick-start.md on a Debian machine under systemd, right after the package has been installed."""

import contextlib

import pytest

import quick_start
from machine import booted

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.slow]


def test_the_quick_start_works_after_installing_the_package(private_network, tmp_path_factory):
    with booted({"first": "10.0.0.1"}, tmp_path_factory.mktemp("machines")) as (machine,), contextlib.ExitStack() as cleanup:
        machine.must("sudo apt install -y ./cserf_*.deb python3 && serf members")
        machine.must(quick_start.STOP_PACKAGED_AGENT)
        terminals = {number: cleanup.enter_context(quick_start.terminal(machine.command(quick_start.SHELL)))
                     for number in range(1, 5)}
        quick_start.follow_on_one_machine(terminals)
