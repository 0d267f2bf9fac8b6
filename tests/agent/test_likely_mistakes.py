"""Input that is valid but probably a mistake keeps its result, and gets a warning."""

import fcntl
import signal
import time

import pytest

from agents import OURS, next_host, run


def check_config(*flags):
    return run(OURS, "agent", "-check-config", f"-bind={next_host()}", *flags)


@pytest.mark.parametrize("script, reason", [
    ("DIR/alret", "no such file"), (" DIR/alret --to ops >/dev/null", "no such file"), ("'DIR/a b' x", "no such file"),
    ("./no/alert", "no such file"), ("DIR", "not a regular file"), ("DIR/text", "chmod +x"),
    ("DIR/windows", "Windows line endings"), ("DIR/foreign", "interpreter /no/ruby"),
    *((script, None) for script in ("DIR/good", "DIR/good;true", '"DIR"/good', "DIR/g*d", "$HOME/x", "~/x", "A=/x true",
                                    "cd /tmp && ./x", "sh DIR/text", ">DIR/new", "DIR/optional || true", "(DIR/good)")),
])
def test_the_check_warns_about_a_handler_that_cannot_run(cluster, tmp_path, script, reason):
    files = {"good": b"#! /bin/sh -e\n", "text": b"", "windows": b"#!/bin/sh\r\n", "foreign": b"#!/no/ruby\n"}
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
        (tmp_path / name).chmod(0o755 if content else 0o644)
    done = check_config("-event-handler=member-failed=" + script.replace("DIR", str(tmp_path)))
    assert done.returncode == 0
    assert reason in done.stdout.partition("cannot run: ")[2] if reason else "Warning" not in done.stdout


def test_a_start_and_a_reload_warn_about_a_handler_that_cannot_run(cluster, tmp_path):
    agent = cluster.agent(OURS, "a", config={"event_handlers": ["member-failed=/no/alret"]})
    agent.wait_log("Warning: the event handler '/no/alret' cannot run")
    script = tmp_path / "handlers/member-failed"
    script.parent.mkdir()
    script.write_text("#!/no/ruby\n")
    script.chmod(0o755)
    agent.reload(handler_dir=str(script.parent))
    agent.wait_log("member-failed' cannot run: its interpreter")


def test_a_handler_on_a_hung_disk_blocks_neither_a_start_nor_a_reload(cluster, tmp_path):
    """A write lease stands in for the disk: opening the file blocks until the kernel revokes the lease, after 45 s."""
    script = tmp_path / "alert"
    script.write_text("#!/bin/sh\n")
    script.chmod(0o755)
    with script.open("r+b") as held:
        fcntl.fcntl(held, fcntl.F_SETSIG, signal.SIGURG)  # SIGIO would kill the test.
        fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        began = time.monotonic()
        agent = cluster.agent(OURS, "a", config={"event_handlers": [f"member-failed={script}"]}, profile="local")
        agent.reload(tags={"role": "web"})
        assert agent.members()["a"]["tags"] == {"role": "web"}
        agent.cli("leave")
        assert agent.wait_exit() == 0
        assert time.monotonic() - began < 40


@pytest.mark.parametrize("way", ["-join", "-retry-join", "command"])
def test_a_second_agent_that_joins_itself_names_the_port_once(cluster, way):
    host = next_host()
    agent = cluster.agent(OURS, "b", *([] if way == "command" else [f"{way}={host}"]), host=host, port=7947)
    if way == "command":
        agent.join(host)
    agent.wait_log(f"reached only this member.* own port, 7947; .* write {host}:7946$")
    agent.join(host)
    assert len(agent.log_lines("reached only this member")) == 1


def test_a_join_whose_port_is_as_intended_gets_no_warning(cluster):
    usual, first, second = (cluster.agent(OURS, port=port) for port in (7946, 7947, 7947))
    usual.join(usual.host)
    first.join(first.address)
    second.join(second.host, first.host)
    assert not any(agent.log_lines("reached only this member") for agent in cluster.agents)


@pytest.mark.parametrize("seeds, warns", [
    ("{own} {other}", False), ("{other}:8301 {own}", False), ("seeds", False), ("{own} un*resolved", False),
    ("dual-stack", True), ("{own} {own}:8302", True),
])
def test_the_first_member_on_another_port_gets_no_warning_if_it_lists_other_machines(cluster, tmp_path, seeds, warns):
    own, other, hosts = next_host(), next_host(), tmp_path / "hosts"
    hosts.write_text(f"{own} seeds dual-stack\n{other} seeds\n::1 dual-stack\n")
    addresses = seeds.format(own=own, other=other).split()
    agent = cluster.prepare(OURS, "a", *(f"-retry-join={address}" for address in addresses), host=own, port=8301)
    agent.launcher = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]
    agent.start()
    agent.run("join", *addresses)
    agent.terminate()
    assert bool(agent.log_lines("reached only this member, because")) == warns


@pytest.mark.parametrize("name, warns", [("web-2", True), ("web-1", False)])
def test_leave_says_which_agent_it_stops_if_the_name_is_unknown(cluster, name, warns):
    agent = cluster.agent(OURS, "web-1", profile="local")
    done = agent.run("leave", name)
    assert (done.returncode, done.stdout, agent.wait_exit()) == (0, "Graceful leave complete\n", 0)
    assert '"web-2" is ignored' in done.stderr and "web-1" in done.stderr if warns else done.stderr == ""


def test_several_values_in_the_place_of_one_get_a_warning(cluster):
    key = run(OURS, "keygen").stdout.strip()
    agent = cluster.agent(OURS, "a", f"-encrypt={key}", profile="local")
    for words, warning in (("tags -set x=1,y=2", '"y=2" is another tag'), ("members -tag x=1,y=2", '"y=2" is another tag'),
                           ("members -tag x=1 -tag x=2", '"x=1" is ignored'), ("tags -delete x,y", 'no tag "x,y"'),
                           (f"keys -install {key} {key}", "after the key are ignored"),
                           ("tags -set z=a,b -set z=a,b -set zz=k=v -delete w", None)):
        done = agent.run(*words.split())
        assert done.returncode == 0 and key not in done.stderr
        assert warning in done.stderr if warning else done.stderr == ""
    assert agent.members()["a"]["tags"] == {"x": "1,y=2", "z": "a,b", "zz": "k=v"}


def test_rpc_that_is_open_to_the_network_gets_a_warning(cluster, tmp_path):
    warning, token = "can control this agent", tmp_path / "token.json"
    token.write_text('{"rpc_auth": "secret"}')
    for address, is_open in {":7373": True, "0.0.0.0:7373": True, "[::]:7373": True, "localhost:7373": False, "::1": False,
                             f"unix:{tmp_path}/s": False, "none": False}.items():
        done = check_config(f"-rpc-addr={address}")
        assert done.returncode == 0 and (warning in done.stdout) == is_open, address
    assert warning not in check_config("-rpc-addr=:7373", f"-config-file={token}").stdout
    cluster.agent(OURS, "a", "-rpc-addr=:7373").wait_log(warning)
