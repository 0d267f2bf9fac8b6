"""The parts of `serf setup` that need no systemd: its arguments, and both sides of a deploy's way to root.
tests/machines/test_setup.py has the rest."""

import os
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path

import pytest

from agents import OURS, TIMEOUT_S, environment, run, wait_until
from namespace import NEEDS_ROOT, NOBODY, can_switch_user

# Even if a test goes wrong, setup then finds no systemd, and leaves the developer's machine alone.
WITHOUT_SYSTEMD = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs tmpfs /run && exec "$@"', "sh"]


def refusal(*arguments, launcher=()):
    done = run(OURS, "setup", *arguments, launcher=[*WITHOUT_SYSTEMD, *launcher])
    assert done.returncode == 1 and not done.stdout, done
    return done.stderr


@pytest.mark.parametrize("arguments, reason", [
    ("init", "expected cluster, join"), ("cluster 10.0.0.1", "expected: serf setup cluster"),
    ("cluster -tcp", "not defined: -tcp"), ("service web", "NAME CHECK"), ("service web pg_isready now", "NAME CHECK"),
    ("service http://127.0.0.1/ web", "invalid service name"), ("service -remove ../web", "invalid service name"),
    ("service web true -port=65536", "-port must be"), ("service -timeout=1m web true", "require -deploy"),
    ("service -deploy= web true", "not the path"), ("service -deploy=/a;b web true", "may contain only"),
    ("proxy -print -cert=/$HOME web", "may contain only"), ("proxy -print -tcp -cert=/a web", "cannot be combined"),
    ("proxy -print -listen=example.com:80 web", "invalid -listen"), ("proxy -print -listen= web", "invalid -listen"),
    ("access", "expected: serf setup access [options] USER"), ("access ../shop", "invalid user"), ("access a;b", "invalid user"),
    ("proxy -print -listen=70000 web", "invalid -listen"), ("proxy -print -remove web", "cannot be combined")])
def test_bad_arguments_are_refused_with_the_reason(arguments, reason):
    assert reason in refusal(*arguments.split())


@pytest.mark.parametrize("arguments", ["join {}", "{}", "join -token={}", "join -bind={}"])
def test_a_token_in_the_arguments_is_refused_and_not_repeated(arguments):
    printed = refusal(*arguments.format("serf-token-1-c0ffee").split())
    assert "at the prompt" in printed and "c0ffee" not in printed


@pytest.mark.parametrize("arguments", ["cluster", "join", "token", "service web 80", "proxy web", "proxy -remove web",
                                       "access Shop_1"])
def test_setup_says_that_it_needs_root_and_systemd(arguments):
    assert "needs systemd" in refusal(*arguments.split())
    assert "needs root" in refusal(*arguments.split(), launcher=["unshare", "--user"])


@pytest.mark.parametrize("variables, payload, reason", [({}, "v2\n", "not part of a rollout"),
                                                        ({"SERF_ROLLOUT": "1"}, "v2; reboot\n", "invalid version"),
                                                        ({"SERF_ROLLOUT": "1"}, "v2\nv3\n", "invalid version")])
def test_the_handler_refuses_before_it_drains(variables, payload, reason):
    done = subprocess.run([OURS.path, "setup", "handle-deploy", "web"], input=payload, env=environment(**variables),
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode == 1 and reason in done.stderr


@pytest.fixture
def script():
    """A release script that only root can change, which rules out /tmp."""
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    with tempfile.TemporaryDirectory(dir="/var/lib", prefix="cserf-test-") as directory:
        path = Path(directory, "bin/release")
        path.parent.mkdir(0o755)
        path.write_text('#!/bin/sh\nprintf "[%s]" "$@"\n', "ascii")
        path.chmod(0o755)
        yield path


def serve(script, request, *options, withdrawn=False):
    """Passes the listener as systemd does, and returns the response and the script's output."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener, \
            socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as client:
        listener.bind("")
        listener.listen()
        client.connect(listener.getsockname())
        client.send(request)
        if withdrawn:
            client.close()
        done = subprocess.run(["sh", "-c", 'exec "$@" 3<&0 </dev/null', "sh", OURS.path, "setup", "serve-deploy",
                               f"-deploy={script}", *options, "web"],
                              stdin=listener, env=environment(), capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        return done.stderr if withdrawn else client.recv(1024).decode(), done.stdout


@pytest.mark.parametrize("version", ["v1.2", "1.4.0+build.7", "a4d1bbc5" * 5])
def test_the_version_arrives_unchanged_as_the_only_argument(script, version):
    assert serve(script, version.encode()) == ("deployed", f"[{version}]")


@pytest.mark.parametrize("version", [b"--help", b"../v1", b"v1 v2", b"v1\0", b"v" * 5000], ids=range(5))
def test_root_validates_the_version_itself(script, version):
    response, output = serve(script, version)
    assert "invalid version" in response and not output


def test_a_request_whose_handler_is_gone_does_not_run(script):
    response, output = serve(script, b"v1", withdrawn=True)
    assert "withdrawn" in response and not output


def test_a_script_that_fails_or_hangs_is_reported(script):
    script.write_text("#!/bin/sh\nexit 3\n", "ascii")
    assert "exited with status 3" in serve(script, b"v1")[0]
    script.write_text("#!/bin/sh\nsleep 600 | cat\n", "ascii")
    assert "stopped after 1s" in serve(script, b"v1", "-timeout=1s")[0]


@pytest.mark.parametrize("change, reason", [
    (f"chown {NOBODY} bin/release", "other than root"), ("chmod g+w bin/release", "other than root"),
    ("chmod 1777 bin", "other than root"), (f"chown {NOBODY} .", "other than root"),
    (f"install -do {NOBODY} app; mv bin/release real; ln -s ../real app/link; ln -s ../app/link bin/release", "/app (owner"),
    (f'install -o {NOBODY} /bin/sh sh; sed -i "1c#! $PWD/sh -e" bin/release', "its interpreter"),
    ("rm bin/release; ln -s release bin/release", "symbolic links"), ("chmod -x bin/release", "chmod +x"),
    ("rm bin/release", "No such file"), ("sed -i 's/$/\\r/' bin/release", "Windows line endings")])
def test_a_script_that_is_unsafe_or_cannot_run_is_refused(script, change, reason):
    subprocess.run(["sh", "-ec", change], cwd=script.parents[1], check=True)
    response, output = serve(script, b"v1")
    assert reason in response and not output


def test_a_link_that_only_root_can_change_is_followed(script):
    shutil.move(script.parent, script.parents[1] / "real")
    os.symlink("real", script.parent)
    assert serve(script, b"v1") == ("deployed", "[v1]")


def test_the_status_file_of_render_has_the_reason_until_an_update_succeeds(cluster, tmp_path):
    agent = cluster.agent(OURS, "a", "-tag=state=bad", profile="local")
    template, status = tmp_path / "template", tmp_path / "status"
    template.write_text("{{each}}{{tag.state}}{{end}}", "ascii")
    with agent.background("render", "-interval=100ms", '-check=grep -q good "$1"', f"-status-file={status}", template,
                          tmp_path / "file"):
        wait_until(lambda: status.exists() and "were refused" in status.read_text("utf-8"), "the failure is recorded")
        agent.cli("tags", "-set=state=good")
        wait_until(lambda: status.read_text("utf-8") == "", "the status file is empty")
