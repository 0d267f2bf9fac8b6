"""`serf deploy`, and the versions that it leaves behind. test_rollouts.py covers the promises of the rollout itself."""

import json
import shutil
import subprocess

import pytest

from agents import OURS, REPOSITORY, SERF, TIMEOUT_S, run, wait_until
from deploy_site import PAUSE, ROLLING, Site
from large_tags import fill_tags
from previous import previous_release
from rpc import RpcClient

QUICK = ("-min-healthy=0", "-settle=0")
DEPLOY = ("deploy", *QUICK, "web")
TAG = "serf:version:web"
SENDS_OUTPUT = {"hide_failed_query_output": False}


@pytest.fixture
def site(cluster, tmp_path):
    return Site(cluster, tmp_path)


@pytest.fixture
def deployed(site, tmp_path):
    """An agent with a snapshot and configured tags, whose instance has v1."""
    agent, = site.start("a", settings={"snapshot_path": str(tmp_path / "state"), "tags": {"zone": "east"}})
    agent.cli(*DEPLOY, "v1")
    wait_until((tmp_path / "state.versions").exists, "the version is saved")
    return agent


def single(cluster, *handlers):
    return cluster.agent(OURS, "a", profile="local", config={"services": {"web": 80}, "event_handlers": handlers, **SENDS_OUTPUT})


def start_again(agent, program=OURS, **settings):
    return agent.cluster.agent(program, agent.name, host=agent.host, profile="local", config={**agent.config, **settings})


def version(agent):
    return agent.members()[agent.name]["tags"].get(TAG)


def wait_for_status(agent, versions, deploys=(), mixed=False):
    def shown():
        status = json.loads(agent.cli("status", "-format=json"))
        web, = status["services"]
        return ({each["version"]: each["instances"] for each in web.get("versions", [])},
                sorted((each["version"], each["member"]) for each in web.get("deploys", [])), status.get("mixed_versions"))
    expected = (versions, list(deploys), ["web"] if mixed else None)
    wait_until(lambda: ((seen := shown()) == expected, seen), f"{agent} shows {expected}")


# --- the command ---


@pytest.mark.sanitized_in_ci
def test_a_deploy_passes_the_version_on_and_every_member_shows_it(site):
    _, other = site.start("ab")
    assert "version" not in other.cli("status").partition("Services")[2]
    site.release("echo installed $(cat)")
    done = site.serf("deploy", "web", "1.4.0+build.7", "-settle=0")
    assert (done.returncode, done.stderr) == (0, "Done: a, b\n")
    assert [line for line in done.stdout.splitlines() if not line.startswith("Waiting")] == [
        "Deploying to a (1 of 2)", "Output from a: installed 1.4.0+build.7", "a is healthy",
        "Deploying to b (2 of 2)", "Output from b: installed 1.4.0+build.7", "b is healthy"]
    wait_for_status(other, {"1.4.0+build.7": 2})
    assert "version 1.4.0+build.7 on 2 instances\n" in other.cli("status")
    assert "succeeded for service web, version 1.4.0+build.7" in site.serf("history").stdout


@pytest.mark.sanitized_in_ci
def test_a_failed_script_shows_its_output_and_leaves_its_instance_without_a_version(site):
    _, other = site.start("ab", settings=SENDS_OUTPUT)
    other.cli(*DEPLOY, "v1")
    site.release("echo read the journal; exit 3")
    done = site.serf(*DEPLOY, "v2", "-format=json")
    assert done.returncode == 1 and "Output from a: read the journal\n" in done.stderr and "status 3" in done.stderr
    assert {"Done": [], "Failed": ["a"], "Untouched": ["b"]}.items() <= json.loads(done.stdout).items()
    wait_for_status(other, {"": 1, "v1": 1}, mixed=True)
    assert "mixed versions: unknown on 1 instance (a), v1 on 1 instance (b)" in other.cli("status")
    assert "Mixed versions  of web" in other.cli("status", "-all")
    assert other.run("status", "-check").returncode == other.run("status", "-all", "-check").returncode == 0


def test_a_tag_filter_matches_whole_values_and_can_select_by_version(site):
    for name, env in zip("abc", ("prod", "preprod", "production")):
        site.start(name, settings={"tags": {"env": env}})
    assert (site.serf(*DEPLOY, "v1", "-tag", "env=prod|dev").returncode, site.restarts()) == (0, "a")
    assert (site.serf(*DEPLOY, "v2", "-tag", f"{TAG}=v1").returncode, site.restarts()) == (0, "aa")
    assert (site.serf(*DEPLOY, "v2", "-tag", f"{TAG}=v1|").returncode, site.restarts()) == (0, "aabc")


def test_the_suggested_filter_goes_around_a_broken_instance(site):
    site.start("ab")
    site.fail("a")
    site.release("[ $SERF_SELF_NAME = b ]")
    suggested = site.serf(*DEPLOY, "v1").stdout.rpartition("-tag ")[2].strip("'\n")
    assert (site.serf(*DEPLOY, "v1", "-tag", suggested).returncode, site.restarts()) == (0, "ab")


def test_the_usual_mistakes_are_explained_and_run_no_handler(cluster, tmp_path):
    agent = single(cluster, f"query=touch {tmp_path}/ran")
    for words, reason in (("wbe v2", 'did you mean "web"'), ("v1.2 web", "put the service first"),
                          ("database v2", "no member declares"), ("web v2", "a has no deploy handler for web")):
        done = agent.run("deploy", *QUICK, *words.split())
        assert done.returncode == 1 and reason in done.stdout, done
    assert version(agent) is None and not (tmp_path / "ran").exists()


@pytest.mark.parametrize("words, reason", [
    (["web"], "a service and a version"), (["web", "v2", "v3"], "one argument too many"),
    *((["web", "--", bad], "not a valid version") for bad in ("", "-rf", "../v2", "v2\r", "v" * 65)),
    (["web", "v2", "-batch=0"], "-batch must be"), (["-timeout=2h", "web", "v2"], "between 0 and 1h"),
    (["-tag=prod", "web", "v2"], "KEY=VALUE"), (["-format=yaml", "web", "v2"], "json")])
def test_arguments_that_cannot_work_are_rejected(words, reason):
    done = run(OURS, "deploy", "-rpc-addr=127.0.0.1:1", *words)
    assert done.returncode == 1 and reason in done.stdout + done.stderr


def test_a_deploy_works_with_agents_of_the_last_release(site):
    site.start("a", previous_release())
    old, new = site.start("b")
    done = site.serf(*DEPLOY, "v2")
    assert (done.returncode, site.restarts(), version(new)) == (0, "ab", "v2")
    assert version(old) == "v2" and "unconfirmed" not in done.stderr


@pytest.mark.usefixtures("hashicorp_serf")
def test_a_deploy_leaves_no_tag_on_a_hashicorp_agent(cluster):
    sender = cluster.agent(SERF, "old", profile="local", join=[single(cluster, "query:deploy-web=cat")])
    cluster.wait_all_alive()
    assert "Output from a: v2" in sender.cli(*DEPLOY, "v2", program=OURS) and not sender.members()["old"]["tags"]


@pytest.mark.parametrize("example, query", [
    ("rolling-reboot/reboot.json", "reboot"), ("databases/etcd.json", "restart-etcd"),
    ("databases/redis.json", "restart-redis"), ("databases/patroni.json", "restart-postgres")])
def test_the_handlers_of_the_examples_act_only_in_a_rollout(cluster, tmp_path, example, query):
    def read(path):
        return (REPOSITORY / "examples" / path).read_text("utf-8")
    programs = dict.fromkeys(("serf", "systemctl", "redis-cli"), f"#!/bin/sh\n: >{tmp_path}/acted")
    for name, text in {**programs, "restart-redis": read("databases/restart-redis")}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    for name in "timeout", "grep":
        (tmp_path / name).symlink_to(shutil.which(name))
    handlers = json.loads(read(example).replace("/usr/local/bin", str(tmp_path)))["event_handlers"]
    agent = cluster.prepare(OURS, "a", config={"services": {"web": 80}, "event_handlers": handlers, **SENDS_OUTPUT})
    agent.variables = {"PATH": str(tmp_path)}  # The real systemctl is out of reach.
    done = agent.start().run("query", "-service=web", "-until-complete", f"-timeout={TIMEOUT_S}s", query)
    assert done.returncode == 1 and "SERF_ROLLOUT" in done.stderr and not (tmp_path / "acted").exists()
    agent.cli(*ROLLING, *QUICK, query)
    assert (tmp_path / "acted").exists()


def test_a_deploy_handler_drains_only_in_a_rollout_and_any_other_also_for_an_ordinary_query(cluster, tmp_path):
    agent = cluster.prepare(OURS, "a", config={"services": {"web": 80}, **SENDS_OUTPUT})
    handler, = json.loads((REPOSITORY / "examples/release-scripts/own-handler.json").read_text("utf-8"))["event_handlers"]
    handler = handler.replace("serf maint", f"{OURS.path} maint -rpc-addr={agent.rpc_address} -delay=0")
    handler = handler.replace("/usr/local/bin/install-release", f"tee -a {tmp_path}/acted")
    agent.config["event_handlers"] = [handler, handler.replace("deploy-web", "deploy-config")]
    ordinary = ("query", "-service=web", "-until-complete", f"-timeout={TIMEOUT_S}s")
    done = agent.start().run(*ordinary, "deploy-web", "v1")
    assert done.returncode == 1 and "serf deploy web VERSION" in done.stderr
    agent.cli("deploy", *QUICK, "web", "v2")
    agent.cli(*ordinary, "deploy-config", "v3")
    assert (tmp_path / "acted").read_text().split() == ["v2", "v3"]


@pytest.mark.parametrize("declared, handled, typed", [("myapp", ["myapp"], "MyApp"), ("MyApp", ["MyApp"], "myapp"),
                                                      ("MyApp", ["myapp"], "MyApp"), ("myapp", ["MyApp", "myapp"], "MyApp")])
def test_the_name_of_the_service_ignores_case_and_a_handler_with_the_typed_spelling_wins(cluster, tmp_path, declared, handled,
                                                                                         typed):
    handlers = [f"query:deploy-{name}=echo {name} >>{tmp_path}/ran" for name in handled]
    agent = cluster.agent(OURS, "a", config={"services": {declared: 80}, "event_handlers": handlers})
    agent.cli("deploy", *QUICK, typed, "v2")
    assert (tmp_path / "ran").read_text().split() == handled[:1]
    assert agent.members()["a"]["tags"][f"serf:version:{declared}"] == "v2"


# --- explanations ---


def rollback_of(done):
    assert done.returncode == 1
    return done.stderr.partition("To roll back, run: ")[2].strip()


def test_a_deploy_names_what_it_replaces_and_rolls_back_to_neither_a_canary_nor_itself(site):
    site.start("ab")
    assert "Replacing" not in site.serf(*DEPLOY, "v1").stdout
    assert "Replacing v1 on a\n" in site.serf(*DEPLOY, "canary", "-node=a").stdout
    site.release("[ $SERF_SELF_NAME = a ]")
    first, retry = site.serf(*DEPLOY, "v2"), site.serf(*DEPLOY, "v2")
    assert "Replacing canary on a\n" in first.stdout and "Replacing v1 on b\n" in first.stdout
    assert rollback_of(first) == rollback_of(retry) == "serf deploy -min-healthy=0 web v1"
    assert rollback_of(site.serf(*DEPLOY, "v1")) == ""
    assert rollback_of(site.serf("deploy", "-min-healthy=2", "web", "v3")) == ""


def test_the_rollback_of_a_canary_names_its_member_as_one_word_of_the_shell(cluster):
    name = "a b;$(c)'"
    agent = cluster.agent(OURS, name, config={"services": {"web": 80}, "event_handlers": ["query:deploy-web=grep -q v1"]})
    cluster.grow(OURS, "other", join=[agent], config={"services": {"web": 80}})
    agent.cli(*DEPLOY, "v1", f"-node={name}")
    command = rollback_of(agent.run(*DEPLOY, "v2", "-tag", f"{TAG}=v1"))
    words = subprocess.check_output(["sh", "-c", f"printf '%s\\n' {command}"], text=True).splitlines()
    assert words == ["serf", "deploy", "-min-healthy=0", f"-node={name}", "web", "v1"]


def test_the_output_of_a_failed_handler_is_harmless_text(cluster):
    done = single(cluster, r"query:deploy-web=printf 'Done: a\r\n\033[2Jno\rspace\n'; exit 3").run(*DEPLOY, "v2")
    assert "Output from a:\n  Done: a\n  \\x1b[2Jno\\rspace\n" in done.stdout


@pytest.mark.parametrize("hidden", [False, True])
def test_handler_timeout_is_named_and_hidden_output_leaves_the_journal(cluster, hidden):
    agent = single(cluster, "query:deploy-web=printf secret; grep -q slow && sleep 600")
    agent.reload(hide_failed_query_output=hidden)
    failed = agent.run(*DEPLOY, "v2").stdout
    assert ("secret" in failed) != hidden and "journalctl -eu serf-deploy@web" in failed and "handler_timeout" not in failed
    agent.reload(handler_timeout="1s")
    stopped = agent.run(*DEPLOY, "slow").stdout
    assert "after 1s; if it needs longer, raise handler_timeout" in stopped
    assert not hidden or ("secret" not in stopped and "journalctl" in stopped)


# --- a deploy in progress ---


@pytest.mark.parametrize("victim", ["command", "agent"])
def test_a_deploy_is_shown_until_it_is_killed_and_its_script_still_sets_the_version(site, victim):
    sender, other = site.start("ab")
    sender.cli(*DEPLOY, "v1")
    site.release(PAUSE)
    with site.background(*DEPLOY, "v2", "-node=b") as command:
        wait_for_status(other, {"v1": 1, "": 1}, [("v2", "a")])
        assert "deploying v2, started on a" in other.cli("status")
        (command if victim == "command" else sender).kill()
        command.wait(TIMEOUT_S)
    wait_for_status(other, {"v1": 1, "v2": 1} if victim == "command" else {"v2": 1}, mixed=victim == "command")


def test_an_application_sets_the_version_by_responding_even_after_the_command_has_died(cluster):
    agent = single(cluster)
    with RpcClient(agent).stream("query:deploy-web") as client:
        command = agent.background(*DEPLOY, "v2", stdout=subprocess.DEVNULL)
        query = client.next_record()
        command.kill()
        wait_for_status(agent, {})
        client.respond(query["ID"], b"")
        wait_for_status(agent, {"v2": 1})
        assert agent.run(*DEPLOY, "v3", "-timeout=100ms").returncode == 1
        agent.cli("query", "-timeout=500ms", "outlasts-that-turn")
        assert version(agent) is None


# --- keeping the version ---


def test_the_version_survives_a_reload_a_crash_and_a_rollback_of_the_agent(deployed):
    deployed.reload(tags={"zone": "west"})
    assert deployed.members()["a"]["tags"].items() >= {"zone": "west", "svc:web": "80:passing", TAG: "v1"}.items()
    deployed.kill()
    start_again(deployed, previous_release()).terminate()
    assert version(start_again(deployed)) == "v1"


def test_a_crash_at_the_start_of_the_script_leaves_no_version(deployed):
    deployed.reload(event_handlers=[f"query:deploy-web=kill -9 {deployed.process.pid}"])
    assert deployed.run(*DEPLOY, "v2").returncode == 1
    deployed.kill()
    assert version(start_again(deployed)) is None


def test_a_script_that_succeeds_while_the_agent_leaves_sets_the_version(site, deployed):
    site.release(PAUSE)
    with site.background(*DEPLOY, "v2"):
        site.wait_paused()
        deployed.background("leave")
        deployed.wait_log("EventMemberLeave")
    assert deployed.wait_exit() == 0 and version(start_again(deployed)) == "v2"


@pytest.mark.parametrize("how", ["reload", "restart"])
def test_a_service_that_is_declared_again_has_no_version(deployed, how):
    services = deployed.config["services"]
    if how == "reload":
        deployed.reload(services={})
    deployed.terminate()
    if how == "restart":
        start_again(deployed, services={}).terminate()
    assert version(start_again(deployed, services=services)) is None


def test_only_a_deploy_publishes_its_payload(deployed):
    deployed.cli(*ROLLING, *QUICK, "undrained", "secret")
    assert "use `serf deploy`" in deployed.run("tags", f"-set={TAG}=v9").stdout and version(deployed) == "v1"
    deployed.cli(*ROLLING, *QUICK, "deploy-web", "secret")
    assert version(deployed) is None and "secret" not in deployed.cli("history") + deployed.cli("status", "-format=json")


def test_the_version_gives_way_to_other_tags(deployed):
    fill_tags(deployed)
    deployed.cli(*DEPLOY, "a" * 64)
    deployed.cli("tags", "-set=filler=" + "x" * 440)
    done = deployed.run(*DEPLOY, "b" * 64)
    assert done.returncode == 0 and "will not show this deploy" in done.stderr and "space in its tags" in done.stderr
    assert version(deployed) is None
    deployed.cli("tags", "-delete=filler")
    assert version(deployed) == "b" * 64


def test_full_tags_are_named_as_the_cause_of_a_missing_version_to_the_byte(site):
    other, full = site.start("ab")
    fill_tags(full)
    other.cli(*DEPLOY, "a" * 40)
    full.cli("tags", "-set=filler=" + "x" * 422)
    wait_for_status(other, {"a" * 40: 1, "": 1})
    status = " ".join(other.cli("status").split())
    assert "the tags of b have no space for the version" in status and "serf deploy" not in status
    assert "hide the release of web on b" in other.cli("status", "-all")
    full.cli("tags", "-set=filler=" + "x" * 421)
    wait_for_status(other, {"a" * 40: 2})
    site.release("false")
    assert other.run(*DEPLOY, "v2", "-node=b").returncode == 1
    wait_for_status(other, {"a" * 40: 1, "": 1}, mixed=True)


def test_a_broken_versions_file_stops_neither_a_deploy_nor_the_agent(deployed, tmp_path):
    (tmp_path / "state.versions").unlink()
    (tmp_path / "state.versions").mkdir()
    deployed.cli(*DEPLOY, "v2")
    wait_until(lambda: "versions file could not be saved" in deployed.cli("status"), "the file is reported")
    assert version(deployed) == "v2"
    deployed.kill()
    start_again(deployed).wait_log("unknown until their next deploy")


def test_the_status_groups_excess_versions_and_ignores_invalid_ones(cluster):
    for i, each in enumerate(["<b>", *"123456789"]):
        cluster.agent(OURS, f"m{i}", "-tag=svc:web=80:passing", f"-tag={TAG}={each}", profile="local", join=cluster.agents[:1])
    wait_for_status(cluster.agents[0], {"": 1, **dict.fromkeys("1234567", 1), "other versions": 2}, mixed=True)
