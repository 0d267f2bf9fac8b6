"""The promises of `serf query -rolling` with real agents. The decisions are checked under random faults in
tests/unit/cli/deploys, so these tests are about what the agent and the command contribute."""

import contextlib
import json
import shlex
import signal
import subprocess

import pytest

import protocol
from agents import OURS, SERF, TIMEOUT_S, run, wait_until
from deploy_site import PAUSE, ROLLING, Site
from http_api import Api
from rpc import RpcClient

ALONE = (*ROLLING, "-min-healthy=0", "-settle=0")


@pytest.fixture
def site(cluster, tmp_path):
    return Site(cluster, tmp_path)


def single(cluster, *handlers, **config):
    return cluster.agent(OURS, "a", profile="local", config={"services": {"web": 80}, "event_handlers": handlers, **config})


def read_until(process, text):
    assert any(text in line for line in process.stdout), f"the rollout ended without printing {text}"


@pytest.mark.parametrize("handlers, status, said", [
    (["echo logged", "query:go=exit 3"], 1, "exited with status 3"),
    (["query=echo logged", "query:go=echo deployed"], 0, "'a': deployed"),
    (["exit 4", "query:go=true"], 0, "a is healthy"),
    (["query:go=echo first", "query:go=exit 5"], 1, "exited with status 5"),
    (["query:go=echo first", "query:go=echo second"], 0, "'a': first"),
    (["echo logged", "exit 6"], 1, "exited with status 6"),
    (["echo routed $SERF_ROLLOUT"], 0, "'a': routed 1"),
    (["query:go=seq 2000"], 0, "a is healthy"),
    (["query:other=true"], 1, "has no handler"),
])
def test_the_handlers_that_name_the_query_decide_its_turn(cluster, handlers, status, said):
    done = single(cluster, *handlers).run(*ALONE, "go")
    assert done.returncode == status and said in done.stdout, done


def test_an_ordinary_query_still_takes_the_first_response_and_any_payload(cluster):
    agent = single(cluster, "query=cat; echo $SERF_ROLLOUT", "query:go=exit 3")
    assert "Response from 'a': -settle=1s\n\n" in agent.cli("query", "-until-complete", "go", "-settle=1s")


def test_a_turn_takes_as_large_a_payload_as_an_ordinary_query(cluster):
    assert "'a': 881" in single(cluster, "query:go=wc -c").cli(*ALONE, "go", "x" * 880)


@pytest.mark.parametrize("stream, handlers", [("query:go", ["exit 3"]), ("query", [])])
def test_an_rpc_client_can_take_the_turn(site, cluster, stream, handlers):
    with RpcClient(single(cluster, *handlers)).stream(stream) as client, site.background(*ALONE, "go") as rollout:
        read_until(rollout, "Waiting for the handler on a")
        client.respond(client.next_record()["ID"], b"done")
        assert "'a': done" in rollout.stdout.read() and rollout.wait(TIMEOUT_S) == 0


def test_a_retry_waits_for_a_watcher_that_names_the_query(site, cluster):
    watcher = Api(single(cluster, "true")).watch("?event=go")
    with site.background(*ALONE, "go") as first:
        read_until(first, "Waiting for the handler on a")
        assert "earlier rollout is still running" in site.serf(*ALONE, "-timeout=5s", "go").stdout
    watcher.response.close()


def test_a_client_cannot_pass_the_turn_of_a_script(site, cluster, tmp_path):
    agent = single(cluster, f"query:go=cd {tmp_path}; {PAUSE}; exit 3")
    with RpcClient(agent).stream("query") as client, site.background(*ALONE, "go") as rollout:
        assert client.respond(client.next_record()["ID"], b"fine")
        site.proceed()
        assert "exited with status 3" in rollout.stdout.read()


@pytest.mark.parametrize("interval", ["2s", pytest.param("1h", marks=pytest.mark.slow)])
def test_a_release_that_fails_only_its_later_checks_stops_at_one_instance(site, interval):
    site.start("abc", interval=interval, failure_threshold=4)
    site.release("touch $SERF_SELF_NAME.broken")
    done = site.serf(*ROLLING, "-format=json", "undrained")
    assert (done.returncode, site.restarts()) == (1, "a") and "Failed: a\nUntouched: b, c\n" in done.stderr, done
    outcomes = {"Done": [], "Failed": ["a"], "Unverified": [], "Skipped": [], "Untouched": ["b", "c"]}
    assert outcomes.items() <= json.loads(done.stdout).items()


def test_a_release_that_puts_its_instance_on_standby_gets_no_further(site):
    site.start("abc", interval="2s", failure_threshold=4, discovery_only=True)
    site.release("touch $SERF_SELF_NAME.broken")
    with site.background(*ROLLING, "undrained") as rollout:
        read_until(rollout, "a, which is on standby")
        assert site.restarts() == "a"


def test_polls_are_not_subject_to_the_size_limit_of_queries(site):
    site.start([letter * 60 for letter in "abc"], settings={"query_size_limit": 300})
    assert site.serf(*ROLLING, "-settle=0", "undrained").returncode == 0


def test_a_failure_that_the_command_did_not_see_still_stops_it(site, tmp_path):
    site.start("abc")
    site.release(f"[ $SERF_SELF_NAME = a ] || {{ {PAUSE}; }}")
    with site.background(*ROLLING, "restart") as rollout:
        site.wait_paused()
        rollout.send_signal(signal.SIGSTOP)
        try:
            site.fail("a")
            (tmp_path / "a.broken").unlink()
            site.wait(a="passing")
        finally:
            rollout.send_signal(signal.SIGCONT)
        site.proceed()
        assert "a has started failing" in rollout.stdout.read()
    assert site.restarts() == "ab"


def test_a_retry_starts_with_the_instance_that_failed_even_if_it_is_healthy_again(site, tmp_path):
    site.start("ab")
    with site.background(*ROLLING, "-node=b", "-settle=1m", "restart") as rollout:
        read_until(rollout, "b is healthy")
        site.fail("b")
        assert rollout.wait(TIMEOUT_S) == 1
    (tmp_path / "b.broken").unlink()
    site.wait(b="passing")
    for _ in range(2):
        assert site.serf(*ROLLING, "-settle=0", "restart").returncode == 0
    assert site.restarts() == "b" + "ba" + "ab"


def reports_failed_trial(agent, **poll):
    with RpcClient(agent) as client:
        client.call("query", {"Name": "_serf_ping", "Turn": protocol.pack({"Service": "web", "Rollout": 1, **poll})})
        return protocol.Reader.over(client.next_record()["Payload"]).value().get("FailedTrial", False)


@pytest.mark.parametrize("polls, remembered", [
    ([{"Rank": 2, "Trial": 1}], True),
    ([{"Rank": 2, "Trial": 2}], True),
    ([{"Rank": 1}], False),
    ([{"Rank": 2}, {"Rank": 3}, {"Rank": 3, "Trial": 1}], False),
], ids=["same trial", "restarted trial", "after the rollout", "next turn"])
def test_a_failure_during_a_rollout_is_remembered_until_the_next_turn(site, tmp_path, polls, remembered):
    [agent] = site.start("a")
    assert not reports_failed_trial(agent, Rank=2, Trial=1)
    site.fail("a")
    (tmp_path / "a.broken").unlink()
    site.wait(a="passing")
    for poll in polls:
        reports_failed_trial(agent, **poll)
    assert reports_failed_trial(agent, Rank=4) == remembered


def test_a_failure_that_is_set_by_hand_stops_the_rollout(site, cluster):
    agent = single(cluster, "true")
    with site.background(*ALONE, "-settle=1m", "go") as rollout:
        read_until(rollout, "Waiting for a to stay healthy for 1m0s")
        agent.cli("tags", "-set=health=failing")
        assert "a has started failing" in rollout.stdout.read()


@pytest.mark.parametrize("query", ["restart", "undrained"])
def test_a_later_rollout_waits_for_the_running_turn_and_takes_over(site, query):
    site.start("ab")
    site.release(PAUSE)
    with site.background(*ROLLING, query) as first:
        site.wait_paused()
        with site.background(*ROLLING, "-settle=0", query) as second:
            assert "a newer rollout of web" in first.stdout.read() and first.wait(TIMEOUT_S) == 1
            read_until(second, "the turn of an earlier rollout to end on a")
            assert site.restarts() == "a"
            site.proceed()
            assert second.wait(TIMEOUT_S) == 0 and site.restarts() == "aab"


def test_overlapping_rollouts_name_each_other_and_consecutive_ones_do_not(site):
    _, other = site.start("ab")
    with site.background(*ROLLING, "-settle=1h", "undrained") as first:
        read_until(first, "Querying a")
        site.release(PAUSE)
        with other.background(*ALONE, "undrained", text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as second:
            assert "; it was started on b\n" in first.stdout.read()
            read_until(second, "Taking over from the rollout that was started on a")
            site.proceed()
            assert second.wait(TIMEOUT_S) == 0
    third = site.serf(*ALONE, "undrained")
    assert third.returncode == 0 and "Taking over" not in third.stderr


def test_a_rollout_whose_reader_goes_away_stops_and_records_its_ending(site):
    sender, _ = site.start("ab")
    site.release(PAUSE)
    with site.background(*ALONE, "undrained") as rollout:
        read_until(rollout, "Waiting for the handler on a")
        rollout.stdout.close()
        assert rollout.wait(TIMEOUT_S) == -signal.SIGPIPE
    wait_until(lambda: "interrupted, because its output was closed" in sender.cli("history"), "it is recorded")
    assert site.restarts() == "a"


def test_rollouts_over_disjoint_selections_run_side_by_side(site):
    site.start("abc")
    site.release(f"[ $SERF_SELF_NAME = b ] || {{ {PAUSE}; }}")
    with site.background(*ROLLING, "-node=a", "restart") as first:
        site.wait_paused()
        assert site.serf(*ROLLING, "-node=b", "restart").returncode == 0
        site.proceed()
        assert first.wait(TIMEOUT_S) == 0


@pytest.mark.parametrize("names, min_healthy", [("ab", 1), ("abc", 1), ("abc", 2)])
def test_rollouts_that_start_together_keep_min_healthy_between_them(site, names, min_healthy):
    site.start(names)
    site.release("touch $SERF_SELF_NAME.down; sleep 2; ls *.down | wc -l >>counts; rm $SERF_SELF_NAME.down")
    with contextlib.ExitStack() as stack:
        rollouts = [stack.enter_context(site.background(*ROLLING, f"-min-healthy={min_healthy}", f"-node={name}", "restart"))
                    for name in names]
        statuses = [rollout.wait(len(names) * TIMEOUT_S) for rollout in rollouts]
    assert max(map(int, (site.directory / "counts").read_text().split())) <= len(names) - min_healthy
    assert statuses == [0] * len(names) and sorted(site.restarts()) == list(names)


def test_a_rollout_waits_for_the_turn_of_another_instead_of_refusing_its_own(site):
    site.start("ab")
    site.release(f"[ $SERF_SELF_NAME = b ] || {{ {PAUSE}; }}")
    with site.background(*ROLLING, "-node=a", "restart") as first:
        site.wait_paused()
        site.wait(a="maint")
        with site.background(*ROLLING, "-node=b", "restart") as second:
            assert any("another rollout to finish with a" in line for line in second.stdout)
            assert site.restarts() == "a"
            site.proceed()
            assert first.wait(TIMEOUT_S) == second.wait(TIMEOUT_S) == 0


def test_a_restart_in_mid_turn_is_reported_and_the_surviving_handler_holds_up_a_retry(site, cluster):
    first, agent, _ = site.start("abc", settings={"suspicion_time": "1m"})
    site.release(PAUSE)
    with site.background(*ROLLING, "-node=b", "restart") as rollout:
        site.wait_paused()
        agent.kill()
        restarted = cluster.agent(OURS, "b", host=agent.host, config=agent.config, join=[first])
        assert "the agent on b restarted" in rollout.stdout.read()
        restarted.wait_log("Service web is in maintenance")
        retry = site.serf(*ROLLING, "-timeout=5s", "restart")
        assert "still running on b" in retry.stdout and "Untouched: a, b, c" in retry.stderr and site.restarts() == "b"


def test_an_operators_maint_run_is_skipped_and_listed_unless_that_is_forbidden(site):
    site.start("abc")
    with site.background("maint", "-service=web", "-delay=0", f"-run={PAUSE}"):
        site.wait_paused()
        refused = site.serf(*ROLLING, "-no-skip", "restart")
        assert (refused.returncode, site.restarts()) == (1, "") and "a is in maintenance" in refused.stdout
        done = site.serf(*ROLLING, "-settle=0", "-format=json", "restart")
        assert (done.returncode, json.loads(done.stdout)["Skipped"]) == (0, ["a"])


def nft(*words):
    return subprocess.run(["nft", *words], check=True, capture_output=True, text=True).stdout


def test_a_lost_start_is_sent_again_on_the_same_connection(private_network, site):
    sender, agent = site.start("ab", settings={"enable_compression": False})
    connections = len(sender.log_lines("Accepted client"))
    nft(f"table ip lossy {{ chain input {{ type filter hook input priority 0; ip daddr {agent.host} "
        "udp length > 800 drop; }; }")
    with site.background(*ROLLING, "-node=b", "-settle=0", "undrained", "x" * 800) as rollout:
        try:
            wait_until(lambda: len(sender.log_lines("Requesting query send: undrained")) > 1, "the start is sent again")
        finally:
            nft("delete table ip lossy")
        assert rollout.stdout.read().count("Querying b") == 1 and rollout.wait(TIMEOUT_S) == 0 and site.restarts() == "b"
    assert len(sender.log_lines("Accepted client")) == connections + 2  # one for the polls, and one for the turn


def test_a_lost_response_is_sent_again(private_network, site):
    _, agent = site.start("ab", settings={"enable_compression": False})
    site.release(f"{PAUSE}; printf %0900d 7")
    with site.background(*ROLLING, "-node=b", "-timeout=1m", "undrained") as rollout:
        site.wait_paused()
        nft(f"table ip lossy {{ chain input {{ type filter hook input priority 0; ip saddr {agent.host} "
            "udp length > 900 counter drop; }; }")
        try:
            site.proceed()
            wait_until(lambda: "packets 0 " not in nft("list table ip lossy"), "the response is dropped")
        finally:
            nft("delete table ip lossy")
        assert "0007\n" in rollout.stdout.read() and rollout.wait(TIMEOUT_S) == 0 and site.restarts() == "b"


@pytest.mark.parametrize("sender", ["new", "old"])
def test_a_rollout_works_in_a_mixed_cluster(hashicorp_serf, cluster, sender):
    programs = {"new": OURS, "old": SERF}
    agents = {name: cluster.agent(program, name, "-tag=svc:web=80:passing", "-event-handler=query:go=echo ok", profile="local",
                                  join=cluster.agents[:1]) for name, program in programs.items()}
    cluster.wait_all_alive()
    done = agents[sender].run(*ROLLING, "-settle=1s", "go", program=OURS)
    assert done.returncode == 0 and "Done: new, old" in done.stderr, done
    assert [len(agent.log_lines("Received event: query")) for agent in cluster.agents] == [1, 1]


@pytest.mark.parametrize("number, status", [(signal.SIGINT, 1), (signal.SIGTERM, -signal.SIGTERM)])
def test_a_signal_still_leaves_a_result_and_a_complete_history(site, number, status):
    sender, other = site.start("ab")
    site.release(PAUSE)
    with site.background(*ROLLING, "-node=b", "-format=json", "restart") as rollout:
        site.wait_paused()
        rollout.send_signal(number)
        assert json.load(rollout.stdout)["Unverified"] == ["b"] and rollout.wait(TIMEOUT_S) == status
    wait_until(lambda: "rollout restart: stopped for service web: it was interrupted" in sender.cli("history"), "it is recorded")
    assert "rollout restart: started for service web" in sender.cli("history") and "rollout" not in other.cli("history")


def test_the_refusal_of_a_single_instance_names_the_option(cluster):
    done = single(cluster, "true").run(*ROLLING, "go")
    assert done.returncode == 1 and "-min-healthy=0" in done.stdout


def test_a_batch_runs_together_and_its_failure_leaves_a_true_summary(site):
    site.start("abcd")
    site.release(f"case $SERF_SELF_NAME in b) until [ -e paused ]; do sleep 0.1; done; exit 3;; c) {PAUSE};; esac")
    done = site.serf(*ROLLING, "-settle=0", "-batch=50%", "undrained")
    assert "Done: a\nFailed: b\nUnverified: c\nUntouched: d\n" in done.stderr and sorted(site.restarts()) == list("abc"), done
    assert "the handler on b exited with status 3" in done.stdout and "The handler on c may still be running" in done.stdout
    site.proceed()
    site.release("true")
    done = site.serf(*ROLLING, "-settle=0", "-batch=3", "-format=json", "restart")
    result = json.loads(done.stdout)
    assert done.returncode == 0 and result["Done"] == sorted(result["Acks"]) == sorted(result["Responses"]) == list("abcd")
    assert "warning" not in done.stderr


def test_the_reason_of_a_failure_is_given_even_after_a_recovery_but_not_the_output(site, cluster, tmp_path):
    check = {"command": f"! test -e {tmp_path}/a.broken || {{ echo private; exit 7; }}", "interval": "200ms"}
    single(cluster, "true", services={"web": {"port": 80, "check": check}})
    site.wait(a="passing")
    with site.background(*ALONE, "-settle=1m", "go") as rollout:
        read_until(rollout, "a is healthy")
        rollout.send_signal(signal.SIGSTOP)
        try:
            site.fail("a")
            (tmp_path / "a.broken").unlink()
            site.wait(a="passing")
        finally:
            rollout.send_signal(signal.SIGCONT)
        said = rollout.stdout.read()
    assert "a has started failing" in said and "status 7" in said and "private" not in said and "already" not in said


def test_a_report_leaves_out_a_reason_that_exceeds_the_size_limit(site, cluster):
    checks = {"c" * 60: "false"}
    agent = single(cluster, "true", services={"web": {"port": 80, "checks": checks}}, query_response_size_limit=170)
    site.wait(a="failing")
    done = agent.run(*ALONE, "-timeout=5s", "go")
    assert done.stdout.endswith("a is failing after 5s (-timeout)\n"), done


@pytest.mark.parametrize("broken", [{"services": {"web": {"port": 80, "check": "exit 7"}}}, {"checks": {"health": "exit 7"}}],
                         ids=["service", "machine"])
def test_an_instance_that_was_already_failing_is_named_with_a_way_around_it(site, cluster, broken):
    first = single(cluster, "true")
    cluster.agent(OURS, "b", profile="local", join=[first],
                  config={"services": {"web": 80}, "event_handlers": ["exit 2"], **broken})
    site.wait(a="passing", b="failing")
    said = first.run(*ALONE, "go").stdout
    assert "b was already failing before its turn" in said and "status 7" in said
    done = first.run(*ALONE, *shlex.split(said.partition("go around it with")[2]), "go")
    assert done.returncode == 0 and "Done: a\n" in done.stderr, done


def test_the_progress_says_that_no_script_handles_a_query_that_only_a_watch_has_taken(site, cluster):
    watcher = Api(single(cluster, f"query:go=cd {site.directory}; {PAUSE}")).watch("")
    for query, has_hint in ("go", False), ("og", True):
        with site.background(*ALONE, query) as rollout:
            line = next(line for line in rollout.stdout if line.startswith("Waiting for the handler on a"))
            assert ("no script" in line) == has_hint
    watcher.response.close()


ROLE = {"command": "true", "discovery_only": True}


@pytest.mark.parametrize("own, machine, warns", [
    ({}, {}, True), ({"role": ROLE}, {}, True), ({"role": ROLE}, {"health": "true"}, True), ({}, {"disk": "true"}, True),
    ({"role": ROLE, "up": "true"}, {}, False), ({}, {"health": "true"}, False)])
def test_a_rollout_warns_if_no_check_could_reveal_a_failure(site, cluster, own, machine, warns):
    agent = single(cluster, "true", services={"web": {"port": 80, "checks": own}}, checks=machine)
    site.wait(a="passing")
    done = agent.run(*ALONE, "go")
    assert done.returncode == 0 and ("no check could reveal a failure of web on a" in done.stderr) == warns, done


def test_a_rollout_is_refused_if_a_filter_selects_an_instance_by_accident(site):
    site.start("a", settings={"tags": {"rack": "1", "role": "web", "zone": "east-1a"}})
    site.start("b", settings={"tags": {"rack": "12", "role": "web-canary", "zone": "east-1b"}})

    def roll(pattern):
        return site.serf(*ROLLING, "-settle=0", f"-tag={pattern}", "undrained")
    for pattern, whole, names in (("rack=1", "rack=^1$", "a"), ("rack=1|3", "rack=^(1|3)$", "a"),
                                  ("rack=[0-9]", "rack=^[0-9]$", "a"), ("role=web", "role=^web$", "a"),
                                  ("rack=2", "rack=^2$", None)):
        done = roll(pattern)
        assert done.returncode == 1 and "Querying" not in done.stdout, done
        assert "also selects b, which has" in done.stdout and f"-tag '{whole}'" in done.stdout
        assert not names or f"Done: {names}\n" in roll(whole).stderr
    for pattern in "rack=.*1.*", "rack=^1", "rack=1|12", "zone=east", "svc:web=passing":
        assert "Done: a, b\n" in roll(pattern).stderr, pattern
    assert site.serf("query", "-until-acks", "-tag=rack=1", "undrained").stdout.count("Ack from") == 2


@pytest.mark.parametrize("words, reason", [
    ("-batch=1 x", "requires -rolling"), ("-rolling x -batch=2", "must come before"),
    *((f"-rolling -batch={size} x", "-batch must be") for size in ("", "0", "-1", "0%", "101%", "%", "2.5%", "2x", "5%%")),
    ("-settle=1s x", "require -rolling"), ("-min-healthy=1 x", "require -rolling"), ("-no-skip x", "require -rolling"),
    ("-rolling -settle=-1s x", "not be negative"), ("-rolling -min-healthy=-1 x", "not be negative"),
    ("-rolling x -no-skip", "must come before")])
def test_options_that_cannot_work_are_rejected(words, reason):
    done = run(OURS, "query", "-service=web", *words.split())
    assert done.returncode == 1 and reason in done.stdout
