"""Hints that cserf adds to Serf's messages: one final line on standard error that names the problem and the fix. Exit
statuses and standard output stay as scripts expect them."""

import re
import select
import socket
import socketserver
import subprocess
import threading

import pytest

from agents import OURS, environment, next_host, run, wait_until
from terminal import run_on_a_terminal


def last_line(done):
    return done.stderr.splitlines()[-1]


def on_a_terminal(agent, *words):
    """Runs a command with a terminal as standard error. Returns its exit status and that output."""
    return run_on_a_terminal(words[0], f"-rpc-addr={agent.rpc_address}", *words[1:], stdout=subprocess.DEVNULL)


@pytest.mark.parametrize("words, status, parts", [
    (["memebrs"], 127, ['"memebrs"', 'did you mean "members"?']),
    (["help", "memebrs"], 127, ['"memebrs"', 'did you mean "members"?']),
    (["nothing-like-it"], 127, ['"nothing-like-it"', "listed above"]),
    (["-version"], 127, ['"-version"', "--version"]),
    (["-rpc-addr=x", "members"], 1, ['"-rpc-addr=x"', 'after "members"']),
    (["members", "-detaled"], 1, ["-detaled", "did you mean -detailed?"]),
    (["agent", "-bnid=x"], 1, ["-bnid", "did you mean -bind?"]),
    (["health", "-liv"], 1, ["-liv", "did you mean -live?"]),
    (["query", "-timeout=5", "x"], 1, ['"5"', "-timeout", "5s"]),
    (["query", "-relay-factor=x", "x"], 1, ['"x"', "-relay-factor", "whole number"]),
    (["query", "x", "y", "z"], 1, ['"z" is one argument too many']),
    (["event", "x", "y", "z"], 1, ['"z" is one argument too many']),
    (["force-leave", "x", "y", "-prun"], 1, ['"-prun"', "options come before"]),
    (["event"], 1, ["event name"]),
    (["join"], 1, ["address"]),
    (["force-leave"], 1, ["node name"]),
    (["force-leave", "x", "-prune"], 1, ['"-prune"', "options come before"]),
    (["keys"], 1, ["-install", "-list"]),
    (["tags"], 1, ["-set", "-delete"]),
    (["rotate-key"], 1, ["-secret"]),
    (["members", "-tag=x"], 1, ['"x"', "KEY=VALUE"]),
    (["members", "-rpc-addr=127.0.0.1:1"], 1, ["serf agent", "SERF_RPC_ADDR"]),
    (["members", "-rpc-addr=127.0.0.1"], 1, ["127.0.0.1:7373"]),
], ids=lambda value: " ".join(value) if isinstance(value, list) else "")
def test_the_error_is_printed_last(words, status, parts):
    done = run(OURS, *words)
    assert done.returncode == status
    for part in parts:
        assert part in last_line(done)


@pytest.mark.parametrize("guess, hint", [
    ("jobs", "serf status"), ("lock", "serf help run"), ("drain", "serf help maint"), ("reload", "SIGHUP"),
    ("validate", "-check-config"), ("service", '"services"'), ("jion", '"join"'), ("leav", '"leave"'),
    ("force_leave", '"force-leave"'), ("maint -enabel", "-enable?"), ("keys -instal", "-install?"),
    ("rotate-keys", '"rotate-key"'), ("rotate", '"rotate-key"'), ("force", '"force-leave"'), ("tags -del", "-delete?"),
    ("keys -rem", "-remove?"), ("maint -dis", "-disable?"), ("joim", '"join"'), ("querry", '"query"'), ("JOIN", '"join"')])
def test_a_guess_or_a_typo_gets_a_hint(guess, hint):
    done = run(OURS, *guess.split())
    assert done.returncode == (1 if " " in guess else 127) and hint in last_line(done)


@pytest.mark.parametrize("guess", [
    "leader", "lea", "lease", "leaves", "level", "events", "agents", "joined", "login", "runs", "maint list",
    "maint -enabled", "maint -disabled", "keys -used", "keys -installed", "tags -get", "lead", "keys -user",
    "keys -uninstall", "tags -unset"])
def test_no_hint_steers_a_harmless_guess_toward_a_change(guess):
    assert not re.search(r"did you mean|serf (leave|join|event|maint -)", last_line(run(OURS, *guess.split())))


@pytest.mark.parametrize("words", [
    "status -check -v", "-v status -check", "status -check --version", "wait -v", "health -v", "services web -v",
    "agent -check-config -v", "event -until-complete deploy -v", "query -v --until-acks=true x", "members -first -v",
    "maint -disable -wait=1m -v", "run backup ./job -v", "render -once -v a b", "deploy web --version v2"])
def test_the_version_option_does_not_make_a_check_pass(words):
    done = run(OURS, *words.split())
    assert (done.returncode, done.stdout) == (1, "") and "is not an option" in done.stderr


@pytest.mark.parametrize("words", ["-v", "members -v", "agent -v", "event status -v", "query wait -v", "status --version"])
def test_elsewhere_the_version_option_prints_the_version(words):
    done = run(OURS, *words.split())
    assert (done.returncode, done.stdout) == (0, run(OURS, "version").stdout)


@pytest.mark.parametrize("words, ignored", [
    ("-first -key=x -- ./job", ['"./job"']), ("-exec=echo hello", ['"hello"']), ("-tag a=b", ["-tag"]),
    ("-first -run=./job -command-timeout=1s", ["-command-timeout"]),
    ("-first -tag a=b", []), ("-service=web -exec=true -command-timeout=1s", [])])
def test_a_watch_warns_about_what_it_ignores_even_in_a_script(cluster, words, ignored):
    agent = cluster.agent(OURS)
    watch = agent.background("watch", *words.split(), text=True, stderr=subprocess.PIPE)
    agent.wait_log("Accepted client")
    watch.stop()
    assert re.findall(r"serf: (\S+) is ignored", watch.stderr.read()) == ignored


def test_a_query_matches_tags_anywhere_and_the_example_in_its_help_is_anchored(cluster):
    agent = cluster.agent(OURS, "web", "-tag=role=web", profile="local")
    cluster.grow(OURS, "webhooks", "-tag=role=webhooks", profile="local", join=[agent])

    def reached(expression):
        return sorted(re.findall("Ack from '(.*)'", agent.cli("query", "-tag", expression, "-until-acks", "x")))
    assert reached("role=web") == ["web", "webhooks"]
    assert reached(re.search(r"serf query -tag '?([^' ]+)", run(OURS, "help", "query").stderr)[1]) == ["web"]


COMMANDS = re.findall(r"(?m)^    ([a-z-]+) ", run(OURS, "-h").stderr)


def test_help_with_a_command_succeeds_and_fits_a_terminal():
    for command in COMMANDS:
        done = run(OURS, "help", command)
        assert done.returncode == 0 and done.stderr.startswith(f"Usage: serf {command}")
        assert max(map(len, done.stderr.splitlines())) <= 80, command


@pytest.mark.parametrize("word", ["help", "-h", "--help"])
def test_on_a_terminal_the_list_of_commands_is_followed_by_where_to_start(word):
    piped = run(OURS, word)
    status, text = run_on_a_terminal(word)
    listed, _, steps = text.replace("\r\n", "\n").partition("To get started:\n")
    assert (status, listed) == (piped.returncode, piped.stderr)
    assert "sudo serf setup cluster" in steps and "sudo serf setup join" in steps
    assert {"agent", "status", "deploy"} <= set(re.findall(r"serf (?:help )?([a-z-]+)", steps)) <= {"help", *COMMANDS}
    # A line that is indented by four spaces would look like one more command.
    assert not [line for line in steps.splitlines() if line.startswith("    ") or len(line) > 80]


def test_the_help_of_the_agent_starts_with_examples_and_common_options():
    text = run(OURS, "agent", "-h").stderr
    groups = re.findall(r"(?m)^(\w.*):\n\n((?:  .*\n)+)", text)
    assert [title for title, _ in groups[:2]] == ["Examples", "Common options"]
    assert {"-node", "-bind", "-retry-join", "-tag"} <= set(re.findall(r"(?m)^  (-[a-z-]+)", groups[1][1]))
    assert all(len(re.findall(r"(?m)^  -", options)) <= 12 for _, options in groups)


def test_a_flag_error_follows_the_help_when_both_streams_are_combined():
    for command in set(COMMANDS) - {"keygen", "version"}:
        done = subprocess.run([OURS.path, command, "-jion", "x"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, env=environment(), timeout=20)
        assert done.returncode == 1
        assert done.stdout.splitlines()[-1].startswith("flag provided but not defined: -jion"), command


@pytest.mark.parametrize("command", ["agent", "health", "members"])
def test_on_a_terminal_a_flag_error_comes_without_the_help(command):
    status, text = run_on_a_terminal(command, "-jion")
    error, hint = text.splitlines()
    assert status == 1 and "not defined: -jion" in error and f"serf help {command}" in hint


def test_an_agent_that_gives_up_joining_prints_the_reason_last():
    host = next_host()
    done = run(OURS, "agent", f"-bind={host}", "-rpc-addr=none", f"-retry-join={next_host()}", "-retry-max=1",
               "-retry-interval=1s")
    assert done.returncode == 1
    assert done.stdout.splitlines()[-1].startswith("==> Error joining the cluster: no seed node could be joined")


def test_an_argument_that_ends_flag_parsing_is_named():
    done = run(OURS, "agent", "start", "-bind=127.0.0.1",
               env=environment(SERF_AGENT_BIND="203.0.113.9"))
    assert done.returncode == 1 and "203.0.113.9" in done.stdout
    assert '"start" and all after it are ignored' in done.stderr


def test_help_with_a_command_shows_the_help_of_that_command():
    assert run(OURS, "help", "members").stderr == run(OURS, "members", "-h").stderr


@pytest.fixture
def agent(cluster):
    return cluster.agent(OURS, "web-1", "-tag=role=web", profile="local")


@pytest.mark.parametrize("words, status, parts", [
    (["members", "-format=yaml"], 1, ['"text" or "json"', '"yaml"']),
    (["info", "-format=yaml"], 1, ['"text" or "json"', '"yaml"']),
    (["query", "-format=yaml", "x"], 1, ['"text" or "json"', '"yaml"']),
    (["monitor", "-log-level=loud"], 1, ["trace, debug, info, warn and err"]),
    (["keys", "-install=!!!"], 1, ["serf keygen"]),
    (["keys", "-list"], 1, ["encrypt_key"]),
    (["join", "127.0.0.1:1"], 1, ["no agent listens there", "Bind addr"]),
    (["join", "nobody.invalid"], 1, ["not names of members"]),
], ids=lambda value: " ".join(value) if isinstance(value, list) else "")
def test_hints_leave_the_output_of_commands_unchanged(agent, words, status, parts):
    done = agent.run(*words)
    assert done.returncode == status
    for part in parts:
        assert part in last_line(done)


@pytest.mark.parametrize("change, remedy", [("remove", "serf keys -use"), ("use", "serf keys -install")])
def test_key_changes_in_the_wrong_order_are_explained(cluster, change, remedy):
    keys = [run(OURS, "keygen").stdout.strip() for _ in range(2)]
    agent = cluster.agent(OURS, "web-1", f"-encrypt={keys[0]}")
    done = agent.run("keys", f"-{change}={keys[change == 'use']}")
    assert done.returncode == 1 and remedy in last_line(done)


def test_an_invalid_port_is_not_mistaken_for_a_host_name(agent):
    assert "names of members" not in agent.run("join", "127.0.0.1:99999").stderr


@pytest.mark.parametrize("words", [["query", "x"], ["reachability"], ["keys", "-list"]], ids=" ".join)
def test_an_agent_with_an_old_protocol_version_is_named(cluster, words):
    done = cluster.agent(OURS, "old", "-protocol=3").run(*words)
    assert done.returncode == 1
    assert "-protocol below 4" in last_line(done)


def test_valid_commands_print_no_hint(agent):
    for words in (["members"], ["members", "-format=json"], ["tags", "-delete=role"], ["info"],
                  ["event", "--", "deploy", "-coalesce=false"]):
        assert agent.run(*words).stderr == "", words


@pytest.mark.parametrize("words, part", [
    (["members", "-name=web"], "whole value"),
    (["query", "-timeout=300ms", "x"], "event handler"),
    (["query", "-timeout=300ms", "-node=nobody", "x"], "no live member"),
    (["force-leave", "nobody"], 'no member is called "nobody"'),
    (["force-leave", "web-1", "nobody"], 'no member is called "nobody"'),
    (["force-leave", "web-1"], '"web-1" counts as alive'),
    (["tags", "-delete=nosuch"], 'no tag "nosuch"'),
    (["members", "web-1"], '"web-1" is ignored: -name'),
    (["info", "web-1"], '"web-1" is ignored'),
], ids=lambda value: " ".join(value) if isinstance(value, list) else "")
def test_a_command_that_succeeds_gives_advice_on_a_terminal_only(agent, words, part):
    assert agent.run(*words).stderr == ""
    status, text = on_a_terminal(agent, *words)
    assert status == 0 and part in text


@pytest.mark.parametrize("command", ["event", "query"])
def test_an_option_is_sent_as_a_payload_only_after_two_dashes(cluster, tmp_path, command):
    sent = tmp_path / "sent"
    sent.touch()
    agent = cluster.agent(OURS, "web-1", f"-event-handler=user,query=cat >>{sent}", profile="local")
    for option in ("-until-complete", "--timeout=1s", "-rpc-addr=127.0.0.1:1"):
        done = agent.run(command, "deploy", option)
        assert done.returncode == 1 and f'"{option}" is an option, so it must come before the name' in done.stdout
    for words in (["--", "a", "-timeout=1s"], ["b", "--", "-timeout=2s"], ["c", "-other"], ["d", "--"]):
        done = agent.run(command, "-until-complete", *words)
        assert done.returncode == 0 and "serf: " not in done.stderr
    assert sent.read_text().split() == ["-timeout=1s", "-timeout=2s", "-other", "--"]


def test_an_option_that_has_no_effect_is_named_even_in_a_script(agent):
    assert '"-detailed" has no effect there' in agent.run("members", "web-1", "-detailed").stderr
    assert '"dc=east" is ignored' in agent.run("tags", "-set", "role=db", "dc=east").stderr


def test_an_event_that_no_member_handles_gets_a_warning_even_in_a_script(cluster):
    agent = cluster.agent(OURS, "web-1", profile="local")
    cluster.agent(OURS, "web-2", "-event-handler=user:deploy=true", profile="local", join=[agent])
    cluster.wait_all_alive()
    assert agent.run("event", "-until-complete", "deploy").stderr == ""
    for form in ("text", "json"):
        done = agent.run("event", "-until-complete", f"-format={form}", "depoly")
        assert done.returncode == 0 and "no member has a handler" in done.stderr


@pytest.mark.parametrize("own_name", ["web-1", "web-1.example.com"])
def test_leave_refuses_the_name_of_another_member(cluster, own_name):
    agent = cluster.agent(OURS, "web-1", profile="local")
    other = cluster.agent(OURS, "web-2.example.com", profile="local", join=[agent])
    cluster.wait_all_alive()
    for words in ([other.name], ["WEB-2"], [other.host], [other.address], ["web-1", other.name]):
        done = agent.run("leave", *words)
        assert done.returncode == 1 and "serf force-leave web-2.example.com" in done.stdout
    assert agent.run("leave", "now", f"-rpc-addr={other.rpc_address}").returncode == 1
    assert on_a_terminal(agent, "leave", "wbe-2")[0] == 1
    assert set(agent.statuses().values()) == {"alive"}
    agent.cli("leave", own_name)
    assert agent.wait_exit() == 0


def test_members_that_did_not_respond_are_listed_on_a_terminal(cluster):
    agent = cluster.agent(OURS, "web-1", "-event-handler=query:x=echo yes", profile="local")
    cluster.agent(OURS, "web-2", profile="local", join=[agent])
    cluster.wait_all_alive()
    status, text = on_a_terminal(agent, "query", "-timeout=5s", "x")
    assert status == 0 and "no response from: web-2" in text


def test_a_tag_filter_works_on_a_terminal_when_a_member_has_a_long_value(cluster):
    agent = cluster.agent(OURS, "a", "-tag=services=api,web", "-event-handler=query:x=echo yes", profile="local")
    cluster.agent(OURS, "b", "-tag=services=" + "backend," * 50, profile="local", join=[agent])
    cluster.agent(OURS, "c", "-tag=services=" + "backend," * 50 + "web", profile="local", join=[agent])
    cluster.wait_all_alive()
    status, text = on_a_terminal(agent, "query", "-timeout=5s", "-tag=services=.*web.*", "x")
    assert (status, text.strip()) == (0, "serf: no response from: c")


@pytest.mark.parametrize("fault", ["refused", "unanswered"])
def test_a_query_is_sent_on_a_terminal_when_the_member_list_is_unavailable(cluster, tmp_path, fault):
    """A proxy spoils the request for the members, which only serves to name those that stay silent."""
    agent = cluster.agent(OURS, "a", f"-event-handler=query:x=touch {tmp_path}/asked; echo yes", profile="local")
    host, port = agent.rpc_address.rsplit(":", 1)

    class Proxy(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection((host, int(port))) as upstream:
                while True:
                    source = select.select([self.request, upstream], [], [])[0][0]
                    if not (data := source.recv(65536)):
                        return
                    if source is upstream:
                        self.request.sendall(data)
                    elif b"members-filtered" not in data:
                        upstream.sendall(data)
                    elif fault == "refused":
                        upstream.sendall(data.replace(b"alive", b"aliv("))

    with socketserver.ThreadingTCPServer((host, 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        status, text = on_a_terminal(agent, "query", f"-rpc-addr={host}:{proxy.server_address[1]}", "-timeout=5s", "x")
        proxy.shutdown()
    assert status == 0, text
    wait_until((tmp_path / "asked").exists, "the handler has run")


def test_the_maintenance_list_says_what_it_covers_but_not_to_a_script(cluster):
    agent = cluster.agent(OURS)
    done = agent.run("maint")
    assert (done.stdout, done.stderr) == ("Nothing is in maintenance\n", "")
    assert "only this machine" in on_a_terminal(agent, "maint")[1]
    assert "only that service on this machine" in on_a_terminal(agent, "maint", "-service=web")[1]


@pytest.mark.parametrize("command, scope", [("maint", "this machine only"), ("services", "Without NAME")])
def test_the_help_says_what_a_list_covers(command, scope):
    assert scope in run(OURS, "help", command).stderr


def test_a_start_that_takes_too_long_names_the_option_that_allows_more(cluster):
    agent = cluster.agent(OURS, config={"services": {"web": {"port": 80, "check": "false"}}})
    done = agent.run("maint", "-service=web", "-delay=0", "-wait=100ms", "-run=true")
    assert done.returncode == 1 and "raise -wait" in done.stdout
