"""Services in the configuration, their tags through reloads, and `serf maint`."""

import json
import re
import signal
import socket

import pytest

from agents import OURS, environment, next_host, run, wait_until


def wait_tags(observer, name, wanted):
    def seen():
        tags = observer.members().get(name, {}).get("tags")
        return tags == wanted, tags
    wait_until(seen, f"{name} has the tags {wanted}")


def reload(agent, path, settings):
    mark = agent.log_mark()
    path.write_text(json.dumps(settings))
    agent.process.send_signal(signal.SIGHUP)
    agent.wait_log("Reloading", since=mark)
    return agent.info()["tags"]


def check_config(tmp_path, text="{}", **variables):
    (tmp_path / "a.json").write_text(text)
    return run(OURS, "agent", "-check-config", f"-bind={next_host()}", f"-config-file={tmp_path}/a.json",
               env=environment(**variables))


@pytest.mark.reloads("services")
def test_a_reload_adds_changes_and_removes_services_without_a_blip(cluster, tmp_path):
    path = tmp_path / "agent.json"
    stable = {"port": 80, "check": "true"}
    path.write_text(json.dumps({"services": {"web": stable, "api": {"port": 81, "check": "true"}, "old": 82}}))
    agent = cluster.agent(OURS, "a", f"-config-file={path}")
    wait_tags(agent, "a", {"svc:web": "80:passing", "svc:api": "81:passing", "svc:old": "82:passing"})
    hanging = {"command": "sleep 600", "timeout": "1h"}
    services = {"web": stable, "api": {"port": 91, "weight": 3, "check": hanging}, "new": {"check": hanging}}
    tags = {"svc:web": "80:passing", "svc:api": "91:passing:3", "svc:new": "0:failing"}
    assert reload(agent, path, {"services": services}) == tags
    assert reload(agent, path, {"services": {f"service-{i}": 8000 + i for i in range(400)}}) == tags
    assert agent.log_lines("Failed to update tags: .*too many services")
    assert len(agent.log_lines("Check of service web is")) == 1


@pytest.mark.parametrize("value", ['{"web": {"port": 80}, "db": "tcp://127.0.0.1:1", "old": null}',
                                   "web=80\r\ndb=tcp://127.0.0.1:1\r\n"], ids=["json", "lines"])
def test_the_environment_declares_services(cluster, value):
    agent = cluster.prepare(OURS, "a", config={"services": {"web": 1, "old": 2}})
    agent.variables["SERF_AGENT_SERVICES"] = value
    kept = {} if "null" in value else {"svc:old": "2:passing"}
    assert agent.start().info()["tags"] == {"svc:web": "80:passing", "svc:db": "1:failing", **kept}


@pytest.mark.parametrize("services, reason", [
    ({"a.b": 80}, "valid in DNS"), ({"web": 80, "Web": 81}, "case-insensitive"), ({"web": 0}, "a port from 1"),
    ({"web": "pg_isready"}, "the URL of its check"), ({"web": {"port": "80"}}, "without quotes"),
    ({"web": {"prot": 80}}, 'unknown key "prot"'), ({"web": {"checks": ["true"]}}, "must be an object"),
    ({"web": {"checks": {"db": "localhost:5432"}}}, 'check "db": an address needs a scheme')])
def test_check_config_rejects_a_service_that_cannot_work(tmp_path, services, reason):
    done = check_config(tmp_path, json.dumps({"services": services}))
    assert done.returncode == 1 and reason in done.stdout and f"services in {tmp_path}/a.json, line 1" in done.stdout


@pytest.mark.parametrize("header, status", [('"Bearer hush"', 0), ("hush", 1)], ids=["valid", "unquoted"])
def test_check_config_reveals_no_header_or_query(tmp_path, header, status):
    services = '{"web": {"check": {"url": "http://u:hush@a.invalid/?t=hush", "headers": {"Authorization": %s}}}}' % header
    for done in (check_config(tmp_path, '{"services": %s}' % services), check_config(tmp_path, SERF_AGENT_SERVICES=services)):
        assert done.returncode == status and "hush" not in done.stdout + done.stderr


def service(**fields):
    return {"services": {"web": {"port": 8080, **fields}}}


URL = "http://127.0.0.1:8080/"


@pytest.mark.parametrize("settings, warning", [
    ({"services": {"invoice": "tcp://10.71.0.5:8000"}}, "checked at 10.71.0.5, but published at this member's address"),
    ({"services": {"invoice": "http://[fd00::5]:8000/up"}}, "checked at fd00::5"),
    (service(check={"url": "http://app:8080/"}), "checked at app"),
    (service(checks={"up": "tcp://10.71.0.5:8080"}), "checked at 10.71.0.5"),
    (service(checks={"url": URL, "interval": "5s"}), '"interval" is taken for a shell command; for one check with'),
    (service(checks={"http": URL, "method": "HEAD"}), '"method" is taken for a shell command'),
    (service(checks={"up": URL, "every": "5s"}), '"every" is taken for a shell command'),
    ({"checks": {"name": "disk", "command": "test -w ."}}, 'check "name": each key of "checks" names a check'),
    ({"services": {"port": 8080, "check": URL}}, 'service "port": each key of "services" names a service'),
    ({**service(), "checks": {"web": URL}}, "it always passes"),
    ({"checks": {"role": "true"}, "tags": {"role": "web"}}, "replaces the tag"),
    (service(weight=1.5), "the fraction of 'weight' is ignored"),
    (service(check="ps aux | grep -q worker"), "grep finds itself"),
    (service(check="/healthz"), "runs as a shell command"),
    (service(check="tcp://127.0.0.1:8080/ready"), "ignores the path"),
    (service(check={"url": URL, "headers": {"Authorization": "Bearer ${TOKEN}"}}), "placeholder"),
    (service(check={"url": "http://a:b@localhost/", "headers": {"Authorization": "c"}}), "replaces the credentials"),
    ('{"services": {"web": 8080, "web": 8081}}', '"web" is defined more than once'),
    ('{"checks": {"disk": "true", "disk": "false"}}', '"disk" is defined more than once'),
    ('{"services": {"web": 8080}, "services": {"db": 5432}}', '"services" is defined more than once'),
    ('{"services": {"web": {"check": "true", "strict": true, "strict": false}}}', "'strict' is given more than once"),
    ('{"services": {"web": {"check": "true", "check": "false"}}}', "'check' is given more than once")])
def test_a_definition_that_cannot_mean_what_it_says_gets_a_warning(tmp_path, settings, warning):
    done = check_config(tmp_path, settings if isinstance(settings, str) else json.dumps(settings))
    (line,) = (line for line in done.stdout.splitlines() if warning in line)
    assert done.returncode == 0 and line.startswith("==> Warning: ") and f"{tmp_path}/a.json" in line


def test_ordinary_definitions_get_no_warning(tmp_path):
    hosts = ("localhost", "127.0.0.9", "[::1]", "0.0.0.0", socket.gethostname(), "203.0.113.7", "web-1.example.com")
    services = {f"s{number}": f"tcp://{host}:80" for number, host in enumerate(hosts)}
    services["web"] = {"port": 80, "weight": 2.0, "checks": {
        "http": "http://127.0.0.1/", "tcp": "tcp://127.0.0.1:80/", "upstream": "http://10.71.0.5/", "body": URL,
        "db": "tcp://10.71.0.6:5432", "timeout": {"command": "/usr/local/bin/not-installed-yet"}}}
    settings = {"node_name": "web-1", "advertise": "203.0.113.7", "services": services,
                "checks": {"health": "true", "status": "ps ax | grep '[w]orker'", "web": "true"}}
    done = check_config(tmp_path, json.dumps(settings), SERF_AGENT_SERVICES="s0=81")
    assert done.returncode == 0 and "Warning" not in done.stdout


def test_a_start_and_a_reload_warn_too(cluster, tmp_path):
    path = tmp_path / "agent.json"
    path.write_text(json.dumps({"services": {"invoice": "tcp://10.71.0.5:8000"}}))
    agent = cluster.agent(OURS, "a", f"-config-file={path}")
    agent.wait_log("checked at 10.71.0.5")
    reload(agent, path, service(checks={"url": URL, "interval": "5s"}))
    agent.wait_log("is taken for a shell command")


CONSUL = {"name": "web", "port": 8080, "check": {"http": URL, "interval": "10s"}}


@pytest.mark.parametrize("settings", [{"service": CONSUL}, {"services": [CONSUL]}, {"services": {"web": CONSUL}}, CONSUL,
                                      {"check": CONSUL["check"]}, {"checks": [CONSUL["check"]]}])
def test_the_error_for_a_consul_file_shows_a_form_that_works(tmp_path, settings):
    done = check_config(tmp_path, json.dumps(settings))
    assert done.returncode == 1
    example = check_config(tmp_path, re.search(r'\{"services": .*\}', done.stdout)[0])
    assert example.returncode == 0 and "Warning" not in example.stdout


@pytest.mark.parametrize("scope", [["-service=web"], []], ids=["service", "machine"])
def test_after_maintenance_a_service_is_listed_only_once_it_passes_again(cluster, tmp_path, scope):
    up = tmp_path / "up"
    up.touch()
    check = {"command": f"cat {up}", "interval": "200ms", "failure_threshold": 100, "success_threshold": 100}
    agent = cluster.agent(OURS, "a", config={"services": {"web": {"port": 80, "check": check}, "db": 81},
                                             "checks": {"leader": "false"}})
    agent.cli("wait", "-service=web")
    up.unlink()
    agent.cli("maint", "-disable", *scope)
    assert agent.members("-service=web"), "there was no maintenance to end"
    agent.cli("maint", "-enable", *scope)
    agent.cli("maint", "-disable", *scope)
    assert not agent.members("-service=web") and agent.members("-service=db")
    done = agent.run("maint", "-disable", "-wait=1s", *scope)
    assert done.returncode == 1 and 'not healthy after 1s: check "default" of service web: ' in done.stdout
    up.touch()
    agent.cli("maint", "-disable", "-wait=30s", *scope)
    assert agent.members("-service=web")


def test_waiting_for_a_machine_accepts_a_service_on_standby(cluster):
    agent = cluster.agent(OURS, "a", config={"services": {"primary": {"check": {"command": "false", "discovery_only": True}}}})
    agent.cli("maint", "-enable")
    agent.cli("maint", "-disable", "-wait=30s")
    assert agent.run("maint", "-disable", "-service=primary", "-wait=100ms").returncode == 1


def test_waiting_for_a_service_fails_while_its_machine_is_in_maintenance(cluster):
    agent = cluster.agent(OURS, "a", config={"services": {"web": 80, "db": {"check": "false"}}})
    agent.cli("maint", "-enable")
    agent.cli("maint", "-enable", "-service=db")
    done = agent.run("maint", "-disable", "-service=web", "-wait=100ms")
    assert done.returncode == 1 and "the machine is in maintenance" in done.stdout
    agent.cli("maint", "-disable", "-wait=30s")


def test_maintenance_of_a_service_or_the_machine_reaches_other_members(cluster):
    agent = cluster.agent(OURS, "a", "-tag=svc:db=5432:passing", config={"services": {"web": 80}}, profile="local")
    other = cluster.agent(OURS, "b", profile="local", join=[agent])
    assert agent.cli("maint") == "Nothing is in maintenance\n"
    agent.cli("maint", "-enable", "-service=DB", "-reason=vacuum")
    agent.cli("maint", "-enable", "-reason=new\x1b[2Jkernel")
    wait_tags(other, "a", {"svc:web": "80:passing", "svc:db": "5432:maint", "serf:maint": "new\x1b[2Jkernel"})
    assert "a is in maintenance: new\\x1b[2Jkernel" in other.cli("status")
    assert "Service DB is in maintenance: vacuum, on a" in other.cli("status", "-all")
    assert agent.cli("maint").endswith(": new\\x1b[2Jkernel\n")
    assert agent.run("tags", "-delete=serf:maint").returncode == 1
    assert "Service DB is in maintenance since" in agent.cli("maint", "-disable")
    agent.cli("maint", "-disable", "-service=db")
    wait_tags(other, "a", {"svc:web": "80:passing", "svc:db": "5432:passing"})


@pytest.mark.parametrize("state_file", ["-snapshot", "-tags-file"])
def test_maintenance_survives_reloads_and_is_in_effect_from_the_start(cluster, tmp_path, state_file):
    path, seen = tmp_path / "agent.json", tmp_path / "seen"
    settings = {"services": {"web": 80}, "event_handlers": [f"member-join=cat >>{seen}"]}
    path.write_text(json.dumps(settings))
    agent = cluster.agent(OURS, "a", f"-config-file={path}", f"{state_file}={tmp_path}/state")
    agent.cli("maint", "-enable", "-service=web", "-reason=deploy")
    agent.cli("maint", "-enable")
    listed = agent.cli("maint", "-format=json")
    assert reload(agent, path, {}) == {"serf:maint": "on"}
    assert reload(agent, path, settings) == {"serf:maint": "on", "svc:web": "80:maint"}
    agent.kill()
    seen.write_text("")
    agent = cluster.agent(OURS, "a", *agent.extra, host=agent.host)
    wait_until(lambda: "serf:maint=on,svc:web=80:maint" in seen.read_text(), "its own join has the tags")
    assert agent.cli("maint", "-format=json") == listed
    agent.cli("maint", "-disable")
    agent.kill()
    assert cluster.agent(OURS, "a", *agent.extra, host=agent.host).info()["tags"] == {"svc:web": "80:maint"}


def test_maintenance_takes_effect_even_if_it_cannot_be_saved(cluster, tmp_path):
    (tmp_path / "disk").mkdir()
    agent = cluster.agent(OURS, "a", f"-tags-file={tmp_path}/disk/tags")
    (tmp_path / "disk").rename(tmp_path / "gone")
    done = agent.run("maint", "-enable")
    assert done.returncode == 1 and "the change is in effect, but a restart may undo it" in done.stdout
    assert agent.info()["tags"] == {"serf:maint": "on"}


@pytest.mark.parametrize("state_file, scope", [("-tags-file", []), ("-snapshot", ["-service=web"])])
def test_a_temporary_drain_needs_no_disk(cluster, tmp_path, state_file, scope):
    (tmp_path / "disk").mkdir()
    agent = cluster.agent(OURS, "a", f"{state_file}={tmp_path}/disk/state", config={"services": {"web": 80}})
    (tmp_path / "disk").rename(tmp_path / "gone")
    drained_run = ["maint", *scope, "-delay=0s", "-run=echo has run"]
    assert "has run" in agent.cli(*drained_run)
    agent.cli("maint", *scope, "-enable", "-reason=terminating")
    assert agent.info()["tags"] != {"svc:web": "80:passing"}
    agent.cli("maint", *scope, "-disable")
    assert agent.info()["tags"] == {"svc:web": "80:passing"}

    # An operator's maintenance still has to be saved, but a drain on top of it does not.
    agent.cli("maint", *scope, "-enable", "-reason=terminating")
    assert "a restart may undo it" in agent.run("maint", *scope, "-enable").stdout
    assert "has run" in agent.cli(*drained_run)
    assert "a restart may undo it" in agent.run("maint", *scope, "-disable").stdout


def test_a_damaged_maintenance_file_is_an_error(cluster, tmp_path):
    (tmp_path / "state.maint").write_text('{"web": true}')
    agent = cluster.prepare(OURS, "a", f"-snapshot={tmp_path}/state").spawn()
    assert agent.wait_exit() == 1 and "to end all maintenance, delete the file" in agent.log()


def test_space_for_maintenance_is_reserved_and_the_reason_gets_what_is_left(cluster):
    agent = cluster.agent(OURS, "a", config={"services": {"web": 80}})
    assert agent.run("tags", "-set=x=" + "y" * 492).returncode == 1
    agent.cli("tags", "-set=x=" + "y" * 491)
    agent.cli("tags", "-set=x=" + "y" * 472)  # with the service's tag, a reason would make the tags large
    agent.cli("maint", "-enable", "-reason=new kernel")
    assert agent.info()["tags"]["serf:maint"] == "on"
    agent.cli("tags", "-delete=x")
    assert agent.info()["tags"]["serf:maint"] == "new kernel"


def test_a_mistyped_command_takes_nothing_out_of_rotation(cluster):
    agent = cluster.agent(OURS, "a", config={"services": {"web": 80}})
    for words, error in [(["-enable", "web"], "only options"), (["-enable", "-service="], "Invalid -service"),
                         (["-enable", "-service=wbe"], 'no service "wbe"; it has web'), (["-reason=x"], "requires -enable"),
                         (["-enable", "-disable"], "Only one"), (["-enable", "-reason=" + "x" * 201], "shorten it")]:
        done = agent.run("maint", *words)
        assert done.returncode == 1 and error in done.stdout + done.stderr
    assert agent.info()["tags"] == {"svc:web": "80:passing"}
