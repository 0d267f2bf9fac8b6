"""An autoscaled group lives through a month's events, in an order that MONTH_SEED decides, and visitors judge the result.

MONTH_EPISODES can name the episodes to run, separated by spaces."""

import contextlib
import os
import random
import time

import pytest

from agents import timeout_after, wait_until
from autoscaling_group import LAUNCH_S, empty_group, finish_pipeline, installed_version
from machine import on_each
from steady_requests import HttpClient, SteadyRequests

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

SEED = int(os.environ.get("MONTH_SEED", "1"))
CHOSEN = os.environ.get("MONTH_EPISODES", "").split()

# With these, a file in /srv/web keeps a deploy in one phase for as long as a machine needs to boot.
PAUSE_SCRIPT = b"sed -i '/^cd .srv.web$/a while [ -e pause ]; do touch paused; sleep 0.5; done' /srv/web/release\n"
PAUSE_CHECK = '{"checks": {"health": {"command": "while [ -e /srv/web/unverified ]; do sleep 0.5; done", "timeout": "10m"}}}'


def pause(machine):
    machine.must("sudo rm -f /srv/web/paused; sudo touch /srv/web/pause")


def wait_paused(machine):
    wait_until((machine.root / "srv/web/paused").exists, f"{machine.name} has its turn", LAUNCH_S)


def resume(machine):
    machine.must("sudo rm /srv/web/pause")


class Month:
    def __init__(self, group, requests, seed):
        self.group, self.requests, self.random = group, requests, random.Random(seed)
        self.current = None
        self.retried = False  # whether the last pipeline needed its second attempt
        self.obsolete_since = {}  # by version, as time.monotonic()

    def new_version(self):
        return self.random.randbytes(20).hex()

    def grow_to(self, size):
        self.group.launch(max(0, size - len(self.group.running)))
        self.group.wait_serving()

    def some(self, count, machines=None):
        return self.random.sample(machines or self.group.running, count)

    @contextlib.contextmanager
    def deploying(self):
        """Runs the pipeline for a good release while the block runs. Yields a function that waits for a number of machines
        to have had their turn, and returns those."""
        version = self.new_version()
        pipeline = self.group.start_pipeline(version)

        def after_turns(count):
            def updated():
                assert pipeline.poll() is None, pipeline.stdout.read()
                machines = [machine for machine in self.group.running if self.has_answered(machine, version)]
                return len(machines) >= count and machines
            return wait_until(updated, f"{count} machines serve {version}", LAUNCH_S)
        yield after_turns
        self.retried = "Error" in finish_pipeline(pipeline)
        self.obsolete_since[self.current], self.current = time.monotonic(), version

    def deploy(self):
        with self.deploying():
            pass
        assert not self.retried

    def has_answered(self, machine, version, first=0):
        return f"{version} {machine.name}" in {result.body for result in self.requests.results[first:]}

    def lose(self, machines):
        with self.requests.paused():  # A request that is in flight would be lost with its machine.
            self.group.lose(machines)

    def wait_for_answers(self, machines):
        first = len(self.requests.results)
        for machine in machines:
            wait_until(lambda: self.has_answered(machine, self.current, first), f"{machine.name} serves {self.current}", LAUNCH_S)

    def stop_for_a_deploy(self, count):
        """Returns machines that have missed a deploy, and the first and the last of the others in the order of their turns."""
        self.grow_to(count + 2)
        stopped = self.group.stop(self.some(count))
        self.deploy()
        first, *_, last = sorted(self.group.running, key=lambda machine: machine.name)
        return stopped, first, last

    def start_under_requests(self, machine):
        """Starts a machine, and gives the proxy the time and the requests to use it, if it is going to."""
        self.group.start([machine])
        machine.wait("curl -fs http://127.0.0.1:8000/ && sudo serf members -status=alive | grep lb-1", LAUNCH_S)
        wanted = len(self.requests.results) + 150
        wait_until(lambda: len(self.requests.results) >= wanted, "the visitors have sent more requests", LAUNCH_S)
        self.check_the_answers()

    def check_the_site(self):
        self.group.wait_serving()
        self.wait_for_answers(self.group.running)
        self.check_the_answers()

    def check_the_answers(self):
        assert not [result for result in list(self.requests.results)
                    if result.started > self.obsolete_since.get(result.body.partition(" ")[0], result.started)]
        assert not self.requests.errors()

    def wait_for_the_member_lists(self):
        """The proxy drops a lost machine as soon as it is unreachable, but the machine owns its keys until it has failed."""
        wanted = {machine.name for machine in (self.group.lb, *self.group.running)}
        for machine in self.group.running:
            def agrees():
                alive = set(machine.must("sudo serf members -status=alive -format='{{name}}'").split())
                return alive == wanted, alive
            wait_until(agrees, f"{machine.name} lists {sorted(wanted)} as alive")

    def check_the_nightly_job(self):
        self.wait_for_the_member_lists()
        outputs = on_each(self.group.running,
                          lambda machine: machine.must("sudo serf run -if-owner -service=web report -- echo reported"))
        assert "".join(outputs).count("reported") == 1

    # --- the episodes; each finds and leaves at least two machines ---

    def scale_out_by_eight(self):
        self.group.launch(8)

    def scale_in_during_a_deploy(self):
        self.grow_to(6)
        with self.deploying() as after_turns:
            self.group.terminate(after_turns(len(self.group.running) // 2)[:len(self.group.running) // 2])
        assert not self.retried

    def lose_two_machines(self):
        self.grow_to(4)
        self.lose(self.some(2))

    def scale_out_during_a_deploy(self):
        with self.deploying() as after_turns:
            after_turns(1)
            self.group.launch(2)
        assert not self.retried

    def scale_out_after_a_bad_release_and_roll_back(self):
        bad = self.new_version()
        finish_pipeline(self.group.start_pipeline(bad, "raise SystemExit(1)"), status=1)
        self.wait_for_answers(self.group.launch(1))
        assert list(map(installed_version, self.group.running)).count(bad) == 1
        self.group.release(self.current)

    def lose_most_machines_and_fail_a_download(self):
        self.grow_to(6)
        self.lose(self.some(4))
        self.group.storage.outages += ["web-current", f"web-{self.current}.tar.gz"]
        self.group.launch(1)

    def deploy_and_scale_out(self):
        self.deploy()
        self.group.launch(2)

    def lose_a_machine_during_a_deploy(self):
        self.grow_to(4)
        with self.deploying() as after_turns:
            self.lose(self.some(1, after_turns(2)))

    def replace_all_machines(self):
        old = list(self.group.running)
        self.grow_to(len(old) + 4)
        self.group.terminate(old)

    def scale_out_under_overload(self):
        old = list(self.group.running)
        on_each(old, lambda machine: machine.must("sudo touch /run/overloaded"))
        self.group.lb.wait("! sudo serf services web", timeout_after(20))
        self.wait_for_answers(self.group.launch(2))
        on_each(old, lambda machine: machine.must("sudo rm /run/overloaded"))

    def release_to_an_empty_group(self):
        with self.requests.paused():
            self.group.terminate(self.group.running)
            self.deploy()
            self.grow_to(3)

    def start_machines_that_missed_a_deploy(self):
        self.grow_to(6)
        stopped = self.group.stop(self.some(4))
        self.deploy()
        self.group.storage.outages.append(f"web-{self.current}.tar.gz")
        self.group.start(stopped)

    def start_machines_during_a_deploy(self):
        self.grow_to(4)
        stopped = self.group.stop(self.some(2))
        with self.deploying() as after_turns:
            after_turns(1)
            self.group.start(stopped)
        assert not self.retried

    def start_obsolete_machines_in_each_phase_of_a_deploy(self):
        (in_first_turn, in_last_batch, in_verification), first, last = self.stop_for_a_deploy(3)
        last.write("/etc/serf/pause.json", PAUSE_CHECK)
        last.must("sudo systemctl reload serf")
        self.group.lb.wait("sudo serf members | grep health=passing")
        last.write("/srv/web/unverified", "")
        pause(first)
        pause(last)
        with self.deploying() as after_turns:
            wait_paused(first)
            self.start_under_requests(in_first_turn)
            resume(first)
            wait_paused(last)
            after_turns(len(self.group.running) - 1)
            self.start_under_requests(in_last_batch)
            resume(last)
            after_turns(len(self.group.running))
            self.start_under_requests(in_verification)
            after_turns(len(self.group.running))
            last.must("sudo rm /srv/web/unverified")
        last.must("sudo rm /etc/serf/pause.json && sudo systemctl reload serf")
        assert not self.retried

    def start_an_obsolete_machine_after_a_failed_deploy(self):
        (stopped,), _, last = self.stop_for_a_deploy(1)
        pause(last)
        pipeline = self.group.start_pipeline(self.new_version())
        wait_paused(last)
        last.must("sudo touch /run/overloaded")
        resume(last)
        finish_pipeline(pipeline, status=1)
        self.start_under_requests(stopped)
        self.wait_for_answers([stopped])
        last.must("sudo rm /run/overloaded")
        self.group.release(self.current)

    EPISODES = (scale_out_by_eight, scale_in_during_a_deploy, lose_two_machines, scale_out_during_a_deploy,
                scale_out_after_a_bad_release_and_roll_back, lose_most_machines_and_fail_a_download, deploy_and_scale_out,
                lose_a_machine_during_a_deploy, replace_all_machines, scale_out_under_overload, release_to_an_empty_group,
                deploy, start_machines_that_missed_a_deploy, start_machines_during_a_deploy,
                start_obsolete_machines_in_each_phase_of_a_deploy, start_an_obsolete_machine_after_a_failed_deploy)


def test_no_visitor_gets_an_obsolete_release_and_all_machines_serve(tmp_path_factory, private_network, record_property):
    directory = tmp_path_factory.mktemp("machines")
    with empty_group(directory) as group, contextlib.closing(HttpClient(group.lb.address, 80)) as client:
        # These only shorten the month: the verification of each deploy, and the wait for the bad release to start.
        group.storage.files["install-web"] += b"""echo '{"check_interval": "3s"}' >/etc/serf/checks.json\n"""
        group.cloud_config = group.cloud_config.replace("-catch-up", "-catch-up -wait=20s")
        group.storage.files["install-web"] += PAUSE_SCRIPT
        month = Month(group, SteadyRequests(client, 20, SEED), SEED)
        episodes = [getattr(Month, name) for name in CHOSEN] or month.random.sample(Month.EPISODES, len(Month.EPISODES))
        month.deploy()
        month.grow_to(2)
        with month.requests:
            for episode in (Month.deploy, *episodes):
                print(f"=== {time.strftime('%X')}: {episode.__name__}, from {len(group.running)} machines, with the seed {SEED}")
                episode(month)
                month.check_the_site()
                month.check_the_nightly_job()
        month.check_the_answers()
        record_property("requests", len(month.requests.results))
