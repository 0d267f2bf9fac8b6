"""No secret reaches the log of `boot` or of the agent."""

import json
import subprocess
from pathlib import Path

import pytest

from agents import OURS, environment, next_host, run, wait_until

KEY = "aHVzaGh1c2hodXNoaHVzaA=="

SECRETS = {
    "DATABASE_URL": "postgres://u:hush@db/x", "DB_PASS": "hush", "SLACK_WEBHOOK": "https://hooks.example/hush",
    "SERF_AGENT_ENCRYPT_KEY": KEY, "SERF_AGENT_RPC_AUTH": "hush", "SERF_RPC_AUTH": "hush",
    "SERF_AGENT_EVENT_HANDLERS": "user=notify --token hush", "SERF_AGENT_CHECKS": "db=true hush",
    "SERF_AGENT_MISSPELLED": "hush", "SERF_MY_APP": "hush", "SERF_SERVICE_PORT_PASS": "hush",
    "KUBERNETES_CLIENT_SECRET": "hush", "PATH_TO_VAULT": "hush",
}

# From the log of the original serf-in-kubernetes image, with a loopback address for the Service.
ORIGINAL = dict(pair.split("=") for pair in """
    SERF_PORT_7946_TCP=tcp://10.3.0.48:7946 KUBERNETES_PORT=tcp://10.3.0.1:443 KUBERNETES_SERVICE_PORT=443
    SERF_PORT_7946_UDP=udp://10.3.0.48:7946 HOSTNAME=serf-4pglm SHLVL=2 HOME=/home/serf
    SERF_SERVICE_PORT_SERF_TCP=7946 SERF_SERVICE_PORT_SERF_UDP=7946 SERF_SERVICE_HOST=127.3.0.48
    KUBERNETES_PORT_443_TCP_ADDR=10.3.0.1 SERF_CONFDIR=/nonexistent PATH=/usr/bin:/bin
    KUBERNETES_PORT_443_TCP_PORT=443 KUBERNETES_PORT_443_TCP_PROTO=tcp SERF_PORT=tcp://10.3.0.48:7946
    SERF_SERVICE_PORT=7946 SERF_PORT_7946_TCP_ADDR=10.3.0.48 SERF_PORT_7946_UDP_ADDR=10.3.0.48
    SERF_PORT_7946_TCP_PORT=7946 SERF_APPDIR=/app KUBERNETES_PORT_443_TCP=tcp://10.3.0.1:443
    SERF_PORT_7946_TCP_PROTO=tcp SERF_PORT_7946_UDP_PORT=7946 SERF_PORT_7946_UDP_PROTO=udp
    KUBERNETES_SERVICE_HOST=10.3.0.1 PWD=/""".split())


@pytest.fixture
def boot(tmp_path):
    """Runs `boot` until the agent is up or has exited, and returns all of its output."""
    program, log = tmp_path / "boot", tmp_path / "log"
    program.symlink_to(Path(OURS.path).resolve())

    def output_of(variables, *words):
        with log.open("wb") as output, subprocess.Popen(
                [program, f"-bind={next_host()}", "-rpc-addr=none", *words], stdout=output, stderr=output,
                env={"SERF_CONFDIR": "/nonexistent", **variables}) as process:
            try:
                wait_until(lambda: process.poll() is not None or b"EventMemberJoin" in log.read_bytes(),
                           "the agent is up")
            finally:
                process.terminate()
        return log.read_text("utf-8")
    return output_of


def test_boot_prints_only_the_names_of_other_variables(boot):
    output = boot(SECRETS)
    assert "hush" not in output and KEY not in output
    assert {f"{name}=********" for name in SECRETS} <= set(output.splitlines())


def test_boot_prints_the_original_environment_and_harmless_settings(boot):
    variables = {"SERF_CONFDIR": "/nonexistent", **ORIGINAL, "SERF_AGENT_PROFILE": "wan", "SERF_AGENT_TAG_ZONE": "east"}
    lines = boot(variables).splitlines()
    assert lines[:len(variables) + 2] == ["=" * 70, *map("=".join, variables.items()), "=" * 70]


def test_boot_writes_valid_json(boot):
    output = boot({**SECRETS, "SERF_AGENT_LOG_FORMAT": "json", "HOME": 'a"b\n\udcff'})
    messages = [json.loads(line)["message"] for line in output.splitlines()]
    assert "DB_PASS=********" in messages and "hush" not in output
    assert any("starting args(agent " in message for message in messages)


@pytest.mark.parametrize("words", [
    ["-encrypt", KEY], [f"--encrypt={KEY}"], [f"-encrypt {KEY}"], ["-encrypt=", KEY], ["-rpc-auth=hush"],
    ["-rpc-auth", "hush"], ["-event-handler", "user=notify --token hush"], ["-tag", "db=postgres://u:hush@db"],
    ["-rejoin", "true", "-encrypt", KEY], ["-join=http://u:hush@127.0.0.1:1/"], ["-advertise=http://u:hush@a:1"],
], ids=" ".join)
def test_arguments_reveal_no_secret(boot, words):
    output = boot({}, *words)
    assert "starting args(" in output
    assert "hush" not in output and KEY.rstrip("=") not in output


@pytest.mark.parametrize("settings", [
    {"checks": {"db": "postgres://u:hush@db/x"}}, {"checks": {"web": "tcp://u:hush@127.0.0.1:1"}},
    {"checks": {"web": "https://a.example:0/?token=hush"}}, {"checks": "true hush"},
    {"event_handlers": "notify --token hush"}, {"event_handlers": ["bogus=curl https://u:hush@hooks.example"]},
], ids=str)
def test_errors_about_commands_reveal_no_secret(boot, tmp_path, settings):
    (tmp_path / "agent.json").write_text(json.dumps(settings))
    output = boot({}, f"-config-file={tmp_path}/agent.json")
    assert "; from: " in output or "Error decoding" in output
    assert "hush" not in output


def test_a_failed_handler_is_logged_without_the_credentials_of_its_url(cluster):
    agent = cluster.agent(OURS, "a", "-event-handler=member-join=false postgres://u:hush@db/x")
    agent.wait_log(r"Error invoking script 'false postgres://\*{8}@db/x'")
    assert "hush" not in agent.log()


def test_check_config_masks_the_credentials_of_urls():
    done = run(OURS, "agent", "-check-config", f"-bind={next_host()}",
               env=environment(SERF_AGENT_CHECKS="db=psql postgres://u:hush@db/x"))
    assert "postgres://********@db/x" in done.stdout and "hush" not in done.stdout
