"""What the member that asks a query learns about a handler that fails."""

import json
import signal

import pytest

from agents import OURS, wait_until

HANDLERS = [
    "query:fails=set -x; true hunter2; exit 3",
    "query:answers=echo fine",
]


def ask(agent, name):
    return json.loads(agent.run("query", "-format=json", "-until-complete", "-timeout=60s", name).stdout)


@pytest.mark.reloads("hide_failed_query_output")
def test_the_output_of_a_failed_handler_can_be_hidden_and_a_reload_applies_it(cluster, tmp_path):
    path = tmp_path / "config.json"
    path.write_text(json.dumps({"event_handlers": HANDLERS, "hide_failed_query_output": True}), encoding="ascii")
    agent = cluster.agent(OURS, "web-1", f"-config-file={path}", "-log-level=debug", profile="local")

    def wait_for_output(wanted):
        def check():
            status = ask(agent, "fails")["Statuses"]["web-1"]
            return status["Status"] == 3 and ("hunter2" in status["Output"]) == wanted, status
        wait_until(check, f"the output is sent: {wanted}")

    assert ask(agent, "fails")["Statuses"] == {"web-1": {"Status": 3, "Output": ""}}
    agent.wait_log("Event 'query' script output: .*hunter2")
    assert ask(agent, "answers")["Responses"] == {"web-1": "fine\n"}

    path.write_text(json.dumps({"event_handlers": HANDLERS}), encoding="ascii")
    agent.process.send_signal(signal.SIGHUP)
    wait_for_output(True)

    path.write_text(json.dumps({"event_handlers": HANDLERS, "hide_failed_query_output": True}), encoding="ascii")
    agent.process.send_signal(signal.SIGHUP)
    wait_for_output(False)


def test_the_last_lines_of_a_failed_handler_are_logged_without_secrets(cluster):
    fails = "seq 2000; echo GET https://user:pass$((1))@host/file?token=t$((2)); printf 'not\\033found\\n' >&2; exit 1"
    agent = cluster.agent(OURS, "web-1", "-hide-failed-query-output", "-event-handler=query:fails=echo hunter$((2)); exit 3",
                          "-event-handler=user:fine=echo quiet$((3))", f"-event-handler=user:deploy={fails}", log_level=None)
    ask(agent, "fails")
    for name in ("fine", "deploy"):
        agent.cli("event", "-coalesce=false", name)
    agent.wait_log(r"\[ERR\] agent: Output of failed script '.*': \.\.\..{900,1500}2000\\nGET https://\*+@host/file\?\*+"
                   r"\\nnot\\x1bfound$")
    assert not agent.log_lines("hunter2|quiet3|pass1|token=t2")
