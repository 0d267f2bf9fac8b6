"""Without an address, the clients and the Go package find the agent that the serf command finds."""

import os
import shutil
import subprocess

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, environment, next_host, wait_until
from client_apps import require_language
from go_programs import build_with_job_package
from namespace import NEEDS_ROOT, NOBODY, can_switch_user

SOCKET = "/var/lib/serf/rpc.sock"
# Each stands for the job in its argument. Only a test's own files are under /var/lib.
PROGRAMS = {
    "python": ["/usr/bin/python3", "-c", "import sys, time; sys.path.append('/var/lib/clients/python'); import cserf\n"
               "cserf.connect().job(sys.argv[1], lambda stopping: stopping.wait()); time.sleep(999)"],
    "node": ["node", "-e", "require('/var/lib/clients/node').connect().then((cluster) => "
             "cluster.job(process.argv[1], { start() {}, stop() {} }))"],
    "go": ["/var/lib/driver"],
}
GO_PROGRAM = """package main
import ("context"; "os"; "driver/job")
func work(ctx context.Context) error { <-ctx.Done(); return nil }
func main() { job.Run(context.Background(), os.Args[1], job.Options{}, work) }
"""


@pytest.fixture(scope="module")
def go_program(tmp_path_factory):
    return build_with_job_package(tmp_path_factory.mktemp("go"), GO_PROGRAM)


class Machine:
    """Runs programs that see a directory of the test as /var/lib."""

    def __init__(self, cluster, directory, language):
        self.cluster, self.directory, self.language = cluster, directory, language
        (directory / "serf").mkdir(parents=True)
        (directory / "serf").chmod(0o750)
        shutil.copytree(REPOSITORY / "clients", directory / "clients", ignore=shutil.ignore_patterns("node_modules"))
        shutil.copy(OURS.path, directory / "program")
        shutil.copy(REPOSITORY / "tools/check-node", directory)

    def command(self, user, *words):
        return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /var/lib && cd / && exec "$@"', self.directory,
                "setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", *words]

    def start(self, user, *words, **variables):
        log = self.cluster.new_path("process", ".log")
        with open(log, "wb") as output:
            process = subprocess.Popen(self.command(user, *words), env=environment(**variables), stdout=output, stderr=output)
        self.cluster.cleanup.callback(process.wait)
        self.cluster.cleanup.callback(process.kill)
        return log

    def members(self, *flags, user=0, **variables):
        return subprocess.run(self.command(user, "/var/lib/program", "members", *flags), env=environment(**variables), text=True,
                              capture_output=True, timeout=TIMEOUT_S, check=False).stdout

    def start_agent(self, name, address="127.0.0.1:7373", user=0, token=""):
        self.start(user, "/var/lib/program", "agent", f"-node={name}", f"-bind={next_host()}", f"-rpc-addr={address}",
                   SERF_AGENT_RPC_AUTH=token)
        wait_until(lambda: name in self.members(f"-rpc-addr={address}", SERF_RPC_AUTH=token), f"{name} listens")

    def start_application(self, job="backup", user=0, **variables):
        if self.language == "node" and user != 0:  # Node.js may be installed in a private home directory.
            check = subprocess.run(self.command(user, "/var/lib/check-node"), capture_output=True, text=True, check=False)
            if check.returncode != 0:
                pytest.skip(f"for an unprivileged user, {check.stderr.strip()}")
        return self.start(user, *PROGRAMS[self.language], job, **variables)

    def set_up(self):
        (self.directory / "serf-setup/etc/serf").mkdir(parents=True)
        (self.directory / "serf-setup/etc/serf/cluster.json").touch()

    def assert_finds(self, name, job="backup", user=0):
        """The agent that the serf command finds has this name, and the application has reached it too."""
        wait_until(lambda: (f"job:{job}" in (seen := self.members(user=user)), seen), f"{name} has the job")
        assert self.members(user=user).startswith(name)


@pytest.fixture(params=["python", "node", pytest.param("go", marks=pytest.mark.slow)])
def machine(request, cluster, tmp_path):
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    require_language(request.param)
    made = Machine(cluster, tmp_path / "lib", request.param)
    if request.param == "go":
        shutil.copy(request.getfixturevalue("go_program"), made.directory)
    return made


def wait_log(log, text):
    wait_until(lambda: (text in log.read_text(), log.read_text()), f"the application logs {text!r}")


def test_an_application_finds_a_socket_that_appears_after_it_has_started(machine):
    wait_log(machine.start_application(), "127.0.0.1:7373")
    machine.start_agent("packaged", f"unix:{SOCKET}")
    machine.assert_finds("packaged")


def test_after_setup_another_users_listener_on_the_default_port_is_passed_over(machine):
    machine.start_agent("packaged", f"unix:{SOCKET}")
    machine.start_agent("foreign", user=NOBODY)
    machine.start_application("before")
    machine.assert_finds("foreign", "before")
    machine.set_up()
    machine.start_application("after")
    machine.assert_finds("packaged", "after")
    machine.start_application("unprivileged", user=NOBODY)
    machine.assert_finds("foreign", "unprivileged", NOBODY)


@pytest.mark.parametrize("user", [0, NOBODY], ids=["application", "agent"])
def test_after_setup_a_listener_of_the_applications_or_the_agents_user_still_comes_first(machine, user):
    machine.set_up()
    os.chown(machine.directory / "serf", NOBODY, NOBODY)
    machine.start_agent("packaged", f"unix:{SOCKET}", NOBODY)
    machine.start_agent("own", user=user)
    machine.start_application()
    machine.assert_finds("own")


def test_a_given_address_is_never_replaced_by_the_socket(machine):
    machine.set_up()
    machine.start_agent("packaged", f"unix:{SOCKET}")
    wait_log(machine.start_application(SERF_RPC_ADDR="127.0.0.1:7373"), "127.0.0.1:7373")
    assert "job:" not in machine.members()


@pytest.mark.parametrize("directory_mode, user, name",
                         [(0o750, NOBODY, "nobody"), (0o755, NOBODY, "nobody"), (0o750, 54321, "54321")],
                         ids=["directory", "socket", "not in passwd"])
def test_a_user_without_access_is_told_the_command_that_admits_it(machine, directory_mode, user, name):
    machine.set_up()
    machine.start_agent("packaged", f"unix:{SOCKET}")
    (machine.directory / "serf").chmod(directory_mode)
    log = machine.start_application(user=user)
    wait_log(log, f'run "sudo serf setup access {name}"')
    assert SOCKET in log.read_text()
    assert (f'without serf setup, add "application:{name}"' in log.read_text()) == (directory_mode == 0o755)


def test_without_proc_a_socket_does_not_displace_the_default_port(machine):
    machine.start_agent("packaged", f"unix:{SOCKET}")
    machine.start_agent("own")
    machine.start(0, "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh", *PROGRAMS[machine.language], "backup")
    machine.assert_finds("own")


@pytest.mark.parametrize("machine", ["node"], indirect=True)
@pytest.mark.parametrize("state, address", [("prompt", "127.0.0.1:7373"), ("granted", SOCKET)])
def test_under_deno_the_client_looks_at_files_only_if_it_may(machine, state, address):
    """On a terminal, Deno would stop the application to ask for the permission."""
    machine.set_up()
    deno = f"globalThis.Deno = {{ permissions: {{ querySync: () => ({{ state: '{state}' }}) }} }};"
    *node, program = PROGRAMS["node"]
    wait_log(machine.start(0, *node, deno + program, "backup"), address)


@pytest.mark.parametrize("machine", ["python"], indirect=True)
@pytest.mark.parametrize("is_set_up", [False, True])
@pytest.mark.parametrize("token, address", [("", ""), ("sesame", f"unix:{SOCKET}")], ids=["another agent", "its own"])
def test_a_command_sends_an_agents_token_to_the_socket_only_if_that_agent_listens_there(machine, is_set_up, token, address):
    """An agent without a token refuses any."""
    if is_set_up:
        machine.set_up()
    machine.start_agent("packaged", f"unix:{SOCKET}", token=token)
    assert machine.members(SERF_AGENT_RPC_AUTH="sesame", SERF_AGENT_RPC_ADDR=address).startswith("packaged")
