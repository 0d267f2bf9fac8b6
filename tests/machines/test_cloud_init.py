"""The cloud-config of examples/autoscaling, with default timings, when what it needs is not there yet."""

import contextlib
import re

import pytest

from autoscaling_group import PAGE, empty_group, finish_cloud_init, installed_version, wait_caught_up
from setup_steps import KEYRING, token_in
from steady_requests import HttpClient
from walkthrough import no_request_fails, passage

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]


@pytest.fixture
def group(tmp_path_factory, private_network):
    with empty_group(tmp_path_factory.mktemp("machines")) as group:
        assert "The group is empty" in group.release("v1")
        yield group


def test_a_launch_outlasts_failed_downloads_and_a_seed_that_is_down_and_logs_no_secret(group):
    secrets = token_in(group.storage.files["token"].decode()), group.lb.must(f"sudo cat {KEYRING}").split('"')[1]
    group.storage.outages += ["cserf.deb", "web-current", "web-v1.tar.gz", "token"]
    group.lb.power_off()
    [early] = group.launch(1)
    log = finish_cloud_init(early)
    assert "has not joined" in log and not group.storage.outages
    log += early.must("sudo journalctl; sudo cat /var/log/cloud-init.log")
    assert not [secret for secret in secrets if secret in log]
    group.lb.boot()
    wait_caught_up(early)
    group.wait_serving()
    assert HttpClient(group.lb.address, 80)(0) == f"v1 {early.name}"


def test_a_new_machine_serves_only_the_deployed_release_if_the_published_name_is_behind(group):
    group.launch(2)
    group.wait_serving()
    group.release("v2")
    group.storage.files["web-current"] = b"v1\n"
    with no_request_fails() as requests:
        [late] = group.launch(1)
        assert "has joined" in finish_cloud_init(late)
        group.wait_serving()
    assert {result.body.split()[0] for result in requests.results} == {"v2"}
    assert installed_version(late) == "v2"


def test_no_request_to_the_machines_own_proxies_fails_during_a_deploy(group):
    command = re.search(r"`(serf setup proxy .*?)`", passage(PAGE, "Use a cloud's load balancer"))[1]
    group.cloud_config += f"    {command.replace('SUBNET', '10.0.0.0/24')}\n"
    for machine in group.launch(2):
        finish_cloud_init(machine)
    group.wait_serving()
    with contextlib.ExitStack() as stack:
        for machine in group.running:
            stack.enter_context(no_request_fails(machine.address))
        group.release("v2")
