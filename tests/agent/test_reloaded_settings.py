"""A reload puts settings into effect. Those that belong to a larger feature are tested with it, under the same marker."""

import signal

import pytest

from agents import OURS, next_host, wait_until


@pytest.mark.reloads("tags", "role")
def test_tags(cluster):
    agent = cluster.agent(OURS, "a", config={"tags": {"old": "1"}, "role": "web"})
    agent.reload(tags={"new": "2"}, role="db")
    assert agent.members()["a"]["tags"] == {"new": "2", "role": "db"}


def test_a_reload_changes_only_the_tags_that_have_changed_in_the_configuration(cluster):
    before = dict.fromkeys(["kept", "kept-set", "kept-deleted", "changed", "changed-set", "changed-deleted",
                            "removed", "removed-set"], "old")
    after = {key: "new" if key.startswith("changed") else "old" for key in before if not key.startswith("removed")}
    after |= {"added": "new", "added-set": "new"}
    agent = cluster.agent(OURS, "a", config={"tags": before})
    agent.cli("tags", *(f"-set={key}-set=mine" for key in ("kept", "changed", "removed", "added", "only")),
              "-delete=kept-deleted", "-delete=changed-deleted")
    expected = {"kept": "old", "kept-set": "mine", "only-set": "mine", "changed": "new", "changed-set": "new",
                "changed-deleted": "new", "added": "new", "added-set": "new"}
    agent.reload(tags=after)
    assert agent.members()["a"]["tags"] == expected
    agent.cli("tags", "-set=changed=mine")
    agent.reload()
    assert agent.members()["a"]["tags"] == expected | {"changed": "mine"}


@pytest.mark.parametrize("has_tags_file", [False, True])
def test_a_tag_that_was_set_at_run_time_survives_a_new_service(cluster, tmp_path, has_tags_file):
    agent = cluster.agent(OURS, "a", config={"tags_file": str(tmp_path / "tags")} if has_tags_file else {"tags": {}})
    agent.cli("tags", "-set=role=backup")
    agent.reload(services={"metrics": 9100})
    assert agent.members()["a"]["tags"] == {"role": "backup", "svc:metrics": "9100:passing"}


def test_a_declared_service_replaces_a_tag_for_good_unless_that_is_configured(cluster):
    agent = cluster.agent(OURS, "a", config={"tags": {"svc:db": "1:passing"}})
    agent.cli("tags", "-set=svc:web=80:passing")
    agent.reload(services={"web": 8000, "db": 2})
    agent.reload(services={})
    assert agent.members()["a"]["tags"] == {"svc:db": "1:passing"}


@pytest.mark.parametrize("change, advice", [("-set=mine=" + "x" * 200, "; delete some that were set with `serf tags`"),
                                            ("-delete=old", "$")], ids=["now", "after a restart"])
def test_a_reload_is_refused_if_its_tags_would_not_fit(cluster, change, advice):
    tags = {"old": "x" * 200}
    agent = cluster.agent(OURS, "a", config={"tags": tags})
    agent.cli("tags", change)
    before = agent.members()["a"]["tags"]
    agent.reload(wait=False, tags=tags | {"new": "x" * (200 if "mine" in change else 400)})
    agent.wait_log("Failed to update tags: .* 512 bytes" + advice)
    assert agent.members()["a"]["tags"] == before


@pytest.mark.reloads("log_level")
def test_the_log_level(cluster):
    agent = cluster.agent(OURS, config={"log_level": "info"}, log_level=None)
    agent.cli("event", "before")
    agent.reload(log_level="debug")
    agent.cli("event", "after")
    agent.wait_log(r"\[DEBUG\].*after")
    assert not agent.log_lines(r"\[DEBUG\].*before")


@pytest.mark.sanitized_in_ci
@pytest.mark.reloads("event_handlers", "handler_dir")
def test_handlers(cluster, tmp_path):
    script = tmp_path / "handlers/query-new"
    script.parent.mkdir()
    script.write_text("#!/bin/sh\necho from the directory\n", "ascii")
    script.chmod(0o755)
    agent = cluster.agent(OURS, config={"event_handlers": ["query:load=echo before"]})
    agent.reload(event_handlers=["query:load=echo after"], handler_dir=str(script.parent))
    assert ": after" in agent.cli("query", "-until-complete", "load")
    assert ": from the directory" in agent.cli("query", "-until-complete", "new")


@pytest.mark.reloads("handler_concurrency")
def test_the_number_of_concurrent_handlers(cluster, tmp_path):
    agent = cluster.agent(OURS, config={"event_handlers": ["user:block=exec sleep 600", f"user:next=touch {tmp_path}/ran"]})
    agent.reload(handler_concurrency=2)
    agent.cli("event", "-coalesce=false", "block")
    agent.cli("event", "-coalesce=false", "next")
    wait_until((tmp_path / "ran").exists, "the second handler runs beside the first")


@pytest.mark.reloads("handler_timeout")
def test_the_time_limit_of_handlers(cluster):
    agent = cluster.agent(OURS, config={"event_handlers": ["query=exec sleep 600"]})
    agent.reload(handler_timeout="100ms")
    assert agent.run("query", "-until-complete", "-timeout=10m", "hang").returncode == 1


@pytest.mark.reloads("retry_interval", "retry_max_attempts")
@pytest.mark.parametrize("before", [{"retry_interval": "1h"}, {"retry_max_attempts": 0}], ids=["interval", "attempts"])
def test_when_the_agent_gives_up_joining(cluster, before):
    after = {"retry_interval": "1s", "retry_max_attempts": 1}
    agent = cluster.agent(OURS, config={"retry_join": [next_host()], **after, **before})
    agent.reload(wait=False, **after)
    assert agent.wait_exit() == 1 and agent.log_lines("maximum retry join attempts made")


@pytest.mark.reloads("retry_watch")
def test_watching_the_seed_nodes(cluster):
    seed = cluster.agent(OURS, "seed", profile="local")
    for name in ("one", "two"):
        cluster.grow(OURS, name, config={"retry_join": [seed.address]}, profile="local").reload(retry_watch=True)
    seed.kill()
    cluster.wait_status("seed", "failed")
    cluster.agent(OURS, "successor", host=seed.host, profile="local")
    cluster.wait_status("successor", "alive")


@pytest.mark.reloads("leave_on_terminate", "skip_leave_on_interrupt")
@pytest.mark.parametrize("key, number, leaves", [("leave_on_terminate", signal.SIGTERM, True),
                                                 ("skip_leave_on_interrupt", signal.SIGINT, False)])
def test_whether_a_signal_makes_the_agent_leave(cluster, key, number, leaves):
    agent = cluster.agent(OURS, config={})
    agent.reload(**{key: True})
    agent.process.send_signal(number)
    agent.wait_exit()
    assert bool(agent.log_lines("requesting graceful leave")) == leaves


@pytest.mark.sanitized_in_ci
@pytest.mark.reloads("checks")
def test_the_checks_of_the_machine(cluster):
    agent = cluster.agent(OURS, "a", config={"check_interval": "1s"})
    agent.reload(checks={"health": "false"})
    wait_until(lambda: agent.members()["a"]["tags"].get("health") == "failing", "the new check fails")


@pytest.mark.reloads("check_interval")
def test_the_interval_of_checks(cluster, tmp_path):
    runs = tmp_path / "runs"
    agent = cluster.agent(OURS, config={"check_interval": "1h", "checks": {"disk": f"echo >>{runs}"}})
    wait_until(runs.exists, "the check runs once")
    agent.reload(check_interval="1s")
    wait_until(lambda: runs.stat().st_size >= 3, "the check runs twice more")
