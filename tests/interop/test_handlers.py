"""Event handlers. The same script sees the same environment and input under cserf and under Serf, and no script can
harm the agent that runs it."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from agents import BOTH, OURS, SERF, environment, run, wait_until
from rpc import RpcClient

# Records the SERF_* variables, sorted, and the input of each run in a new directory, which is renamed once it is
# complete.
RECORD = """#!/bin/sh
new=$(mktemp -d "$1/new.XXXXXX")
env -0 | grep -z '^SERF_' | sort -z > "$new/environment"
cat > "$new/input"
mv "$new" "$1/$(printf %04d "$(ls "$1" | wc -l)")"
"""

TAGS = ["-tag", "role=web\tserver", "-tag", "data-center.1=a=b", "-tag", "é=x", "-tag", "9x=",
        "-tag", "ısſ=odd"]


class Recorder:
    """An agent whose handler for `events` records its runs."""

    def __init__(self, cluster, program, name, *extra, events="", **options):
        self.directory = cluster.directory / f"record-{name}"
        self.directory.mkdir()
        script = cluster.directory / "record.sh"
        script.write_text(RECORD, encoding="utf-8")
        script.chmod(0o755)
        self.agent = cluster.grow(program, name, *extra,
                                  f"-event-handler={events}{script} {self.directory}", **options)

    def runs(self):
        """[(variables, input)], the oldest first; SERF_SELF_NAME and cserf's own SERF_USER_AGE are left out."""
        found = []
        for directory in sorted(self.directory.glob("[0-9]*")):
            pairs = (directory / "environment").read_bytes().split(b"\0")
            variables = dict(pair.split(b"=", 1) for pair in pairs if pair)
            assert variables.pop(b"SERF_SELF_NAME") == self.agent.name.encode()
            variables.pop(b"SERF_USER_AGE", None)
            found.append((variables, (directory / "input").read_bytes()))
        return found

    def lines_about(self, member):
        """{(event, the member's line with its tags sorted)} of membership events."""
        found = set()
        for variables, text in self.runs():
            event = variables[b"SERF_EVENT"].decode()
            for line in text.splitlines(True) if event.startswith("member-") else ():
                assert line.endswith(b"\n")
                name, address, role, tags = line[:-1].decode().split("\t")
                if name == member:
                    found.add((event, address, role, *sorted(tags.split(","))))
        return found

    def runs_for(self, event):
        return [one for one in self.runs() if one[0][b"SERF_EVENT"] == event.encode()]


@pytest.fixture
def recorders(mixed_cluster):
    hashicorp_serf = Recorder(mixed_cluster, SERF, "recording-reference", *TAGS)
    ours = Recorder(mixed_cluster, OURS, "recording-ours", *TAGS, join=[hashicorp_serf.agent])
    return hashicorp_serf, ours


def wait_for_events(recorders, event, member):
    """Waits for each change separately, so that both programs coalesce the same way."""
    wait_until(lambda: all(event in {line[0] for line in recorder.lines_about(member)}
                           for recorder in recorders), f"{event} of {member} is told")


def test_member_events_reach_handlers_as_in_serf(mixed_cluster, recorders):
    hashicorp_serf, ours = recorders
    subject = mixed_cluster.grow(SERF, "subject", "-tag", "role=db", "-tag", "a\tb=c\nd",
                                 join=[hashicorp_serf.agent])
    wait_for_events(recorders, "member-join", "subject")
    subject.cli("tags", "-set", "more=yes")
    wait_for_events(recorders, "member-update", "subject")
    subject.interrupt()
    wait_for_events(recorders, "member-leave", "subject")
    failing = mixed_cluster.agent(SERF, "failing", join=[ours.agent])
    wait_for_events(recorders, "member-join", "failing")
    failing.kill()
    wait_for_events(recorders, "member-failed", "failing")
    hashicorp_serf.agent.cli("force-leave", "-prune", "failing")
    wait_for_events(recorders, "member-reap", "failing")
    for name, events in (("subject", 3), ("failing", 3)):
        assert hashicorp_serf.lines_about(name) == ours.lines_about(name)
        assert len(ours.lines_about(name)) == events
    own = [recorder.runs()[0][0] for recorder in recorders]
    assert own[0] == own[1] and own[1][b"SERF_TAG_DATA_CENTER_1"] == b"a=b"
    assert own[1][b"SERF_TAG_ISS"] == b"odd" and own[1][b"SERF_SELF_ROLE"] == b"web\tserver"


def tell(sender, watchers, name, payload=""):
    """Sends a user event and waits for it, because gossip does not preserve order."""
    marks = [(watcher, watcher.log_mark()) for watcher in watchers]
    sender.cli("event", "-coalesce=false", name, payload)
    for watcher, mark in marks:
        watcher.wait_log(rf"messageUserEventType: {name}$", since=mark)


PAYLOADS = ["", "plain", "line\n", "two\nlines", "tab\there", "\n", "é\x01"]


def test_user_events_and_queries_reach_handlers_as_in_serf(recorders):
    hashicorp_serf, ours = recorders
    for event, command in (("user", ["event", "-coalesce=false"]),
                           ("query", ["query", "-until-acks", "-timeout=20s"])):
        for number, payload in enumerate(PAYLOADS):
            hashicorp_serf.agent.cli(*command, f"{event}\tna me={number}", payload, program=OURS)

            def told():  # a query that waits for the handler of another one may miss its deadline
                seen = [len(recorder.runs_for(event)) for recorder in recorders]
                return seen == [number + 1] * 2, seen
            wait_until(told, f"{event} {number} is recorded")

        def by_time(recorder):
            return sorted((sorted(variables.items()), text)
                          for variables, text in recorder.runs_for(event))
        assert by_time(hashicorp_serf) == by_time(ours)
    assert {text for _, text in ours.runs_for("user")} == {
        b"", b"plain\n", b"line\n", b"two\nlines\n", b"tab\there\n", b"\n", b"\xc3\xa9\x01\n"}


SCRIPTS = {
    "silent": "true",
    "says": "echo hello; echo world >&2",
    "fails": "echo oh; exit 3",
    "dies": "kill -9 $$",
    "crashes": "kill -11 $$",
    "odd-signal": "kill -40 $$",
    "deaf": "exec 0<&-; echo fine",
    "slow": "sleep 1.5; echo at last",
    "missing": "/no/such/program",
    "background": "(sleep 1.3; echo late) & echo early",
}
ABOUT_SCRIPTS = re.compile(r"\[(?:ERR|WARN|DEBUG)\] (?:agent: (?:Script|Event|Error invoking|Failed "
                           r"to respond)|Error writing).*")


def script_lines(agent):
    found = [match[0] for match in map(ABOUT_SCRIPTS.search, agent.log().splitlines()) if match]
    # A script that exits early can close its input before Serf has written it.
    race = agent.program.is_hashicorp_serf and "Error writing payload"
    # On a busy machine any script may take more than a second.
    return [line for line in found if "'member-" not in line and not (race and race in line)
            and ("slow, execution exceeding 1s" not in line or "sleep 1.5" in line)]


def test_handlers_are_logged_as_in_serf(mixed_cluster):
    """Scripts whose output has one line at most, so that both print the same lines."""
    flags = [f"-event-handler=user:{name}={script}" for name, script in SCRIPTS.items()
             if name not in ("says", "background")]
    hashicorp_serf = mixed_cluster.grow(SERF, "ref", *flags)
    ours = mixed_cluster.grow(OURS, "ours", *flags, join=[hashicorp_serf])
    for name in SCRIPTS:
        tell(hashicorp_serf, [ours], name, "payload")

    def alike():
        theirs, own = script_lines(hashicorp_serf), script_lines(ours)
        return theirs == own and "exit status 127" in str(own), (theirs, own)
    wait_until(alike, "both logs have the same lines about scripts")
    assert "[ERR] agent: Error invoking script 'kill -9 $$': signal: killed" in script_lines(ours)


def test_a_handler_runs_once_for_each_filter_and_in_the_order_of_the_list(mixed_cluster):
    outputs = {}
    hashicorp_serf = None
    for program in BOTH:
        record = mixed_cluster.directory / f"order-{program.kind}"
        flags = [f"-event-handler={events}echo {word} $SERF_USER_EVENT >> {record}"
                 for events, word in (("*,user:b=", "1"), ("user=", "2"), ("user:a,user:c=", "3"),
                                      ("=", "4"), ("query=", "5"))]
        agent = mixed_cluster.grow(program, f"order-{program.kind}", *flags,
                                   join=[hashicorp_serf] if hashicorp_serf else [])
        hashicorp_serf = hashicorp_serf or agent
        outputs[agent] = record
    sender, watcher = sorted(outputs, key=lambda agent: agent.program is OURS)
    for name in "abc":
        tell(sender, [watcher], name)
    for agent, record in outputs.items():
        def lines():
            text = record.read_text("utf-8") if record.exists() else ""
            found = [line for line in text.splitlines() if re.search(r" [abc]$", line)]
            return found == ["1 a", "2 a", "3 a", "4 a", "1 b", "1 b", "2 b", "4 b", "1 c", "2 c",
                             "3 c", "4 c"], found
        wait_until(lines, f"{agent} runs them in order")


def test_a_query_is_answered_by_the_first_handler_with_output(mixed_cluster):
    flags = ["-event-handler=query:load=exit 1", "-event-handler=query:load=true",
             "-event-handler=query:load=printf 'a\\nb'", "-event-handler=query:load=echo second",
             "-event-handler=query:big=seq 1 1000", "-event-handler=query:bad=echo no; exit 2"]
    hashicorp_serf = mixed_cluster.grow(SERF, "ref", *flags)
    ours = mixed_cluster.grow(OURS, "ours", *flags, join=[hashicorp_serf])

    def ask(name):
        return json.loads(hashicorp_serf.cli("query", "-format=json", "-timeout=5s", name))
    answer = ask("load")
    assert {"ref", "ours"} <= set(answer["Acks"])
    assert answer["Responses"] == {"ref": "a\nb", "ours": "a\nb"}
    assert not ask("big")["Responses"] and not ask("bad")["Responses"]
    for agent in (hashicorp_serf, ours):
        agent.wait_log(r"\[WARN\] agent: Failed to respond to query 'query: load': failed to respond "
                       r"to key query: response already sent$")
        agent.wait_log(r"\[WARN\] agent: Failed to respond to query 'query: big': failed to respond "
                       r"to key query: response exceeds limit of 1024 bytes$")


def test_queries_and_events_of_ours_reach_the_handlers_of_both(mixed_cluster):
    flags = ["-event-handler=query:load=printf '%s-%s' \"$SERF_SELF_NAME\" \"$(cat)\"",
             "-event-handler=user:deploy=cat"]
    ours = mixed_cluster.grow(OURS, "ours", *flags)
    hashicorp_serf = mixed_cluster.grow(SERF, "ref", *flags, join=[ours])
    answer = json.loads(ours.cli("query", "-format=json", "-until-complete", "-timeout=1m", "load", "now"))
    assert answer["Responses"] == {"ours": "ours-now", "ref": "ref-now"}
    ours.cli("event", "-coalesce=false", "deploy", "version 7")
    for agent in (ours, hashicorp_serf):
        agent.wait_log(r"\[DEBUG\] agent: Event 'user' script output: version 7$")


def test_info_shows_the_handlers_as_serf_does(cluster, hashicorp_serf):
    flags = [f"-event-handler={text}" for text in
             ("all", "user:a,member-join=one two", "user:a=later", "query,query:q==x=y")]
    shown = [cluster.agent(program, program.kind, *flags).info()["event_handlers"]
             for program in BOTH]
    assert shown[0] == shown[1] and len(shown[0]) == 5


# --- whatever a script does ---


@pytest.fixture
def sender(mixed_cluster):
    return mixed_cluster.grow(SERF, "sender")


def test_excessive_output_is_truncated_and_logged(mixed_cluster, sender):
    ours = mixed_cluster.grow(OURS, "ours", join=[sender])
    flooding = mixed_cluster.grow(
        OURS, "flooding", "-event-handler=user:flood=head -c 8000000 /dev/zero | tr '\\0' x; echo END",
        join=[sender])
    sender.cli("event", "-coalesce=false", "flood")
    flooding.wait_log(r"\[WARN\] agent: Script 'head .*' generated 8000004 bytes of output, truncated "
                      r"to 8192$")
    flooding.wait_log(r"\[DEBUG\] agent: Event 'user' script output: x{7000}")
    assert mixed_cluster.failures_logged() == [] and ours.running


def test_a_hung_script_delays_only_later_scripts(mixed_cluster, sender):
    ours = mixed_cluster.grow(OURS, "ours", "-event-handler=user:hang=sleep 6; echo over",
                              "-event-handler=user=echo got $SERF_USER_EVENT", join=[sender])
    sender.cli("event", "-coalesce=false", "hang")
    ours.wait_log(r"\[WARN\] agent: Script 'sleep 6; echo over' slow, execution exceeding 1s$")
    sender.cli("event", "-coalesce=false", "later")
    ours.wait_log(r"Received event: user-event: later$")
    assert ours.statuses() == {"ours": "alive", "sender": "alive"}
    ours.wait_log(r"script output: got later$")
    order = [line.split("output: ")[1] for line in ours.log_lines("Event 'user' script output")]
    assert order == ["over", "got hang", "got later"]


def test_handlers_run_concurrently_when_configured(mixed_cluster, sender):
    ours = mixed_cluster.grow(OURS, "ours", "-handler-concurrency=2",
                              "-event-handler=user:first=sleep 600",
                              "-event-handler=user=echo got $SERF_USER_EVENT", join=[sender])
    for name in ("first", "second", "third"):
        sender.cli("event", "-coalesce=false", name)
        ours.wait_log(rf"script output: got {name}$")
    assert not ours.log_lines("script output: $")


def runs(process, command):
    """Whether the process is still running, and its PID has not been reused."""
    try:
        name, state = re.search(r"\((.*)\) (.)", Path(f"/proc/{process}/stat").read_text()).groups()
    except OSError:
        return False
    return name == command and state != "Z"


def test_a_timeout_kills_the_script_and_its_children(mixed_cluster, sender):
    started = mixed_cluster.directory / "started"
    ours = mixed_cluster.grow(
        OURS, "ours", "-handler-timeout=5s",
        f"-event-handler=user:hang=sleep 599 & echo $! >{started}; trap '' TERM; sleep 600; sleep 600",
        join=[sender])
    sender.cli("event", "-coalesce=false", "hang")
    ours.wait_log(r"\[WARN\] agent: Script '.*' runs longer than handler_timeout \(5s\), stopping it$")
    ours.wait_log(r"Error invoking script '.*': signal: killed$")
    assert len(ours.log_lines("handler_timeout")) == 1
    child = int(started.read_text("ascii"))
    wait_until(lambda: not runs(child, "sleep"), "what the script started has ended too")


# PIDs are allocated in sequence, and the last one can be set. That gives an unrelated process the first free PID from
# the script's on.
TAKE_THE_NUMBER = """
"$0" "$@" &
agent=$!
while ! [ -s "$DIRECTORY/script" ]; do sleep 0.1; done
script=$(cat "$DIRECTORY/script")
while [ "$(cut -d' ' -f3 "/proc/$script/stat" 2>/dev/null || echo Z)" != Z ]; do sleep 0.1; done
echo $((script - 1)) > /proc/sys/kernel/ns_last_pid
setsid sleep 598 &
echo $! > "$DIRECTORY/outsider"
sleep 0.1
wait $agent
"""


def test_a_timeout_never_kills_an_unrelated_process_that_reused_the_pid(cluster):
    prefix = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
    probe = "cat /proc/sys/kernel/ns_last_pid > /proc/sys/kernel/ns_last_pid"
    if subprocess.run([*prefix, "sh", "-c", probe], capture_output=True, check=False).returncode:
        pytest.skip("process numbers can't be chosen here")
    script = f"echo $$ >{cluster.directory}/script; setsid sleep 599 &"  # which keeps the output
    agent = cluster.prepare(OURS, "ours", "-handler-timeout=3s", f"-event-handler=member-join={script}")
    with open(agent.log_path, "ab") as log:
        agent.process = subprocess.Popen(
            [*prefix, "sh", "-c", TAKE_THE_NUMBER, OURS.path, *agent.arguments()],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            env={**environment(), "DIRECTORY": str(cluster.directory)})
    agent.wait_log("runs longer than handler_timeout")
    assert (cluster.directory / "outsider").exists(), "it is there before the time limit"
    agent.wait_log("Event 'member-join' script output")
    shown = subprocess.run(["pgrep", "-x", "-f", "sleep 598"], capture_output=True, text=True,
                           check=False).stdout
    assert shown.strip(), "the outsider lives"
    assert agent.leave() == 0


def test_a_change_of_members_waits_for_a_script_that_hangs(mixed_cluster, sender):
    go = mixed_cluster.directory / "go"
    seen = mixed_cluster.directory / "seen"
    ours = mixed_cluster.grow(
        OURS, "ours", f"-event-handler=user=while ! [ -e {go} ]; do sleep 0.1; done",
        f"-event-handler=member-failed=cut -f1 >> {seen}", join=[sender])
    sender.cli("event", "-coalesce=false", "block")
    failing = mixed_cluster.grow(SERF, "failing", join=[sender])
    failing.kill()
    mixed_cluster.wait_status("failing", "failed")
    assert not seen.exists()
    go.touch()
    wait_until(lambda: seen.exists() and seen.read_text("utf-8") == "failing\n",
               "the failure is told")
    assert ours.running


def test_a_full_queue_drops_user_events_but_no_member_events(mixed_cluster, sender):
    """A script hangs while its queue overflows. The agent and the cluster are unaffected."""
    go, seen = (mixed_cluster.directory / name for name in ("go", "seen"))
    script = (f"case $SERF_EVENT$SERF_USER_EVENT in userblock) while ! [ -e {go} ]; do sleep 0.1; "
              f"done;; user*) ;; *) while read name rest; do echo $SERF_EVENT $name >> {seen}; done;; "
              "esac")
    ours = mixed_cluster.grow(OURS, "ours", "-event-handler=user,member-join,member-failed=" + script,
                              join=[sender], log_level="info")
    with RpcClient(ours) as client:
        client.call("event", {"Name": "block", "Payload": b"", "Coalesce": False})
        failing = mixed_cluster.agent(SERF, "failing", join=[sender])
        wait_until(lambda: ours.statuses().get("failing") == "alive", "ours knows the newcomer")
        ours.wait_log("Received event: member-join$")
        for number in range(4500):
            client.call("event", {"Name": f"e{number}", "Payload": b"", "Coalesce": False})
    failing.kill()
    mixed_cluster.wait_status("failing", "failed", agents=[ours])
    ours.wait_log(r"\[WARN\] agent: Event handlers are too slow: dropped the oldest \d+ user events "
                  r"and 0 queries \(\d+ in all\); at most 4096 events wait for a handler$")
    assert len(ours.log_lines("too slow: dropped")) < 10
    assert sender.statuses()["ours"] == "alive"
    go.touch()  # the script runs for each of 4,096 events first
    wait_until(lambda: seen.exists() and "member-failed failing" in seen.read_text("utf-8"),
               "the failure is told", 300)
    assert "member-join failing" in seen.read_text("utf-8")
    assert not sender.log_lines("EventMemberFailed: ours ")


# --- the agent's life ---


def test_a_reload_replaces_the_handlers(mixed_cluster, sender):
    ours = mixed_cluster.grow(OURS, "ours", config={"event_handlers": ["user=echo old"]},
                              join=[sender])
    sender.cli("event", "-coalesce=false", "one")
    ours.wait_log("script output: old$")
    path = next(word.split("=", 1)[1] for word in ours.process.args if "config-file" in str(word))
    Path(path).write_text(json.dumps({"event_handlers": ["user:two=echo new"]}), "utf-8")
    ours.process.send_signal(signal.SIGHUP)
    ours.wait_log("Reloading configuration")
    wait_until(lambda: ours.info()["event_handlers"] == {"user:two": "echo new"}, "info shows it")
    sender.cli("event", "-coalesce=false", "two")
    ours.wait_log("script output: new$")
    Path(path).write_text(json.dumps({"event_handlers": ["bogus=echo newer"]}), "utf-8")
    ours.process.send_signal(signal.SIGHUP)
    ours.wait_log("Failed to reload configs")
    sender.cli("event", "-coalesce=false", "two")
    wait_until(lambda: len(ours.log_lines("script output: new$")) == 2, "the old ones stay")
    assert len(ours.log_lines("script output: old$")) == 1


def test_a_reload_with_a_wrong_log_level_says_that_the_old_one_stays(mixed_cluster):
    ours = mixed_cluster.agent(OURS, "ours", config={"tags": {"role": "old"}}, log_level=None)
    path = next(word.split("=", 1)[1] for word in ours.process.args if "config-file" in str(word))
    Path(path).write_text(json.dumps({"log_level": "inof", "tags": {"role": "new"}}), "utf-8")
    ours.process.send_signal(signal.SIGHUP)
    ours.wait_log("Invalid log level: INOF.*The log level stays as it was")
    ours.wait_log("Failed to reload configs")
    assert ours.info()["tags"] == {"role": "old"}


@pytest.mark.parametrize("how", ["signal", "command"])
def test_a_graceful_exit_waits_for_running_handlers(mixed_cluster, sender, how):
    done = mixed_cluster.directory / "done"
    ours = mixed_cluster.grow(OURS, "ours", f"-event-handler=user=sleep 4; touch {done}",
                              join=[sender])
    sender.cli("event", "-coalesce=false", "work")
    ours.wait_log("user-event: work$")
    assert (ours.interrupt() if how == "signal" else ours.leave()) == 0
    assert done.exists()


def test_a_graceful_exit_does_not_wait_for_ever(mixed_cluster, sender):
    ours = mixed_cluster.grow(OURS, "ours", "-event-handler=user=sleep 600", join=[sender])
    sender.cli("event", "-coalesce=false", "work")
    ours.wait_log("user-event: work$")
    assert ours.interrupt() == 0
    ours.wait_log(r"\[WARN\] agent: 1 event handlers still run; not waiting any longer$")


def test_a_second_signal_ends_the_wait_for_handlers(mixed_cluster, sender):
    ours = mixed_cluster.grow(OURS, "ours", "-event-handler=user=sleep 600", join=[sender])
    sender.cli("event", "-coalesce=false", "work")
    ours.wait_log("user-event: work$")
    ours.left = True
    ours.process.send_signal(signal.SIGINT)
    mixed_cluster.wait_status("ours", "left", agents=[sender])
    ours.process.send_signal(signal.SIGINT)
    assert ours.wait_exit() == 1


def test_invalid_specifications_are_refused_alike(hashicorp_serf):
    for text in ("bogus=x", "member-join:x=y", " user=x", "user,,query=x", "member-jion=x"):
        outputs = [run(program, "agent", "-bind=127.0.0.1:0", f"-event-handler={text}")
                   for program in BOTH]
        assert [output.returncode for output in outputs] == [1, 1]
        theirs = outputs[BOTH.index(SERF)].stdout.strip()
        assert outputs[BOTH.index(OURS)].stdout.startswith(theirs)


def test_without_a_shell_the_start_fails_with_that_reason():
    """In a mount namespace, /bin/sh is hidden by a file that cannot be executed."""
    cover = "mount --bind /dev/null /bin/sh && exec \"$0\" \"$@\""
    prefix = ["unshare", "--mount", "bash", "-c", cover]
    if subprocess.run([*prefix, "/bin/true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("no mount namespace can be made here")
    done = subprocess.run([*prefix, OURS.path, "agent", "-bind=127.0.0.1:0", "-event-handler=true"],
                          capture_output=True, text=True, timeout=20, check=False,
                          env=environment())
    assert done.returncode == 1
    assert "==> Invalid event script: 'true' needs a shell, and there is no /bin/sh" in done.stdout


def test_a_handler_has_default_signals_and_no_descriptors_of_the_agent(cluster):
    found = cluster.directory / "found"
    script = (f"exec {sys.executable} -c \"import os; "
              "print(sorted(map(int, os.listdir('/proc/self/fd')))); "
              f"print(open('/proc/self/status').read())\" > {found}.new; mv {found}.new {found}")
    script = script.replace("exec ", "", 1)
    agent = cluster.prepare(OURS, "ours", f"-event-handler=member-join={script}")
    inherited = os.open("/dev/null", os.O_RDONLY)
    os.dup2(inherited, 77, inheritable=True)
    try:
        with open(agent.log_path, "ab") as log:
            agent.process = subprocess.Popen([OURS.path, *agent.arguments()], close_fds=False,
                                             stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                             env=environment())
    finally:
        os.close(77)
        os.close(inherited)
    wait_until(found.exists, "the handler has run")
    text = found.read_text("utf-8")
    assert json.loads(text.splitlines()[0])[:3] == [0, 1, 2]
    assert len(json.loads(text.splitlines()[0])) == 4  # plus the directory being listed
    internal = 3 << 31  # signals 32 and 33 are the C library's own
    ignored = int(re.search(r"SigIgn:\s*(\w+)", text)[1], 16) & ~internal
    blocked = int(re.search(r"SigBlk:\s*(\w+)", text)[1], 16)
    python_ignores = 1 << (signal.SIGPIPE - 1) | 1 << (signal.SIGXFSZ - 1)
    assert ignored & ~python_ignores == 0 and blocked == 0


ORPHANS = """
set -e
ip link set lo up 2>/dev/null || true
exec "$0" agent -node=init -bind=127.0.0.1:0 -rpc-addr=127.0.0.1:7373 -log-level=debug "$@"
"""


def test_as_process_1_a_thousand_double_forking_handlers_leave_no_zombie(cluster, hashicorp_serf):
    prefix = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
    if not shutil.which("unshare") or subprocess.run([*prefix, "true"], capture_output=True,
                                                     check=False).returncode != 0:
        pytest.skip("no PID namespace can be made here")
    # One event, whose handler forks twice a thousand times; each grandchild outlives its parent.
    script = ("i=0; while [ $i -lt 1000 ]; do i=$((i+1)); ( (sleep 0.2; exit 7) >/dev/null 2>&1 & ); "
              "done; echo forked $i")
    agent = cluster.prepare(OURS, "init", f"-event-handler=member-join={script}")
    with open(agent.log_path, "ab") as log:
        agent.process = subprocess.Popen([*prefix, OURS.path, *agent.arguments()],
                                         stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                         env=environment())
    agent.wait_log("script output: forked 1000$")
    children = Path(f"/proc/{agent.process.pid}/task/{agent.process.pid}/children")
    first = int(children.read_text("ascii").split()[0])

    def left():
        remaining = Path(f"/proc/{first}/task/{first}/children").read_text("ascii").split()
        return not remaining, f"{len(remaining)} children"
    wait_until(left, "process 1 has no children, dead or alive")
    os.kill(first, signal.SIGINT)
    assert agent.wait_exit() == 0
