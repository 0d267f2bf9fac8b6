"""What the member that asks a query learns about a handler that fails."""

import json
import signal

from agents import OURS, wait_until

HANDLERS = [
    "query:fails=set -x; true hunter2; exit 3",
    "query:answers=echo fine",
]


def ask(agent, name):
    return json.loads(agent.run("query", "-format=json", "-until-complete", "-timeout=60s", name).stdout)


def test_the_output_of_a_failed_handler_can_be_hidden_and_a_reload_applies_it(cluster, tmp_path):
    path = tmp_path / "config.json"
    path.write_text(json.dumps({"event_handlers": HANDLERS, "hide_failed_query_output": True}), encoding="ascii")
    agent = cluster.agent(OURS, "web-1", f"-config-file={path}", "-log-level=debug", profile="local")

    def wait_for_output(wanted):
        def check():
            status = ask(agent, "fails")["Statuses"]["web-1"]
            return status["Status"] == 3 and ("hunter2" in status["Output"]) == wanted, status
        wait_until(check, 30, f"the output is sent: {wanted}")

    assert ask(agent, "fails")["Statuses"] == {"web-1": {"Status": 3, "Output": ""}}
    agent.wait_log("Event 'query' script output: .*hunter2")
    assert ask(agent, "answers")["Responses"] == {"web-1": "fine\n"}

    path.write_text(json.dumps({"event_handlers": HANDLERS}), encoding="ascii")
    agent.process.send_signal(signal.SIGHUP)
    wait_for_output(True)

    path.write_text(json.dumps({"event_handlers": HANDLERS, "hide_failed_query_output": True}), encoding="ascii")
    agent.process.send_signal(signal.SIGHUP)
    wait_for_output(False)
