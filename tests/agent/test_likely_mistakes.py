"""Input that is valid but probably a mistake keeps its result, and gets a warning."""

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
