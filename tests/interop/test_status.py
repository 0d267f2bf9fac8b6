"""`serf status` shows what is wrong and how to fix it, against cserf and Serf agents."""

import fcntl
import json
import os
import pty
import re
import select
import signal
import struct
import termios

import pytest

from agents import BOTH, OURS, SERF, environment, run, wait_until

KEY = "AAECAwQFBgcICQoLDA0ODw=="


def lines(text):
    return dict(re.findall(r"(?m)^([A-Z]\w+)  +(.+)$", text))


@pytest.fixture
def mixed(hashicorp_serf, cluster):
    """An agent of each kind, by kind, and a third one that has failed."""
    agents = {}
    for program in BOTH:
        agents[program] = cluster.grow(program, f"node-{program.kind}", f"-encrypt={KEY}",
                                       profile="local", join=list(agents.values()))
    failed = cluster.grow(OURS, "lost", f"-encrypt={KEY}", profile="local", join=[agents[OURS]])
    failed.kill()
    cluster.wait_status("lost", "failed")
    return agents


@pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
def test_a_report_names_the_failed_members_and_what_to_do(mixed, program):
    shown = mixed[program].cli("status", program=OURS)
    about = lines(shown)
    assert about["Members"] == "3: 2 alive, 1 failed"
    assert about["Encryption"] == "on"
    assert re.search(r"(?m)^Failed members\n  lost  .*failed for \d+s$" if program is OURS else
                     r"(?m)^Failed members\n  lost  ", shown)
    assert "serf force-leave -prune NAME" in shown
    assert about["Files"] == ("saved" if program is OURS else "not known")
    assert ("does not report" in shown) == (program is not OURS)
    assert "\x1b" not in shown
    checked = mixed[program].run("status", "-check", program=OURS)
    assert checked.returncode == 2 and re.fullmatch(r"(lost|1 of 3 members) failed.*\n", checked.stdout)


@pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
def test_json_has_null_for_what_an_agent_does_not_report(mixed, program):
    def told():
        """The event comes after the status, and one query in a hundred reaches one member only."""
        report = json.loads(mixed[program].cli("status", "-keys", "-format=json", program=OURS))
        return report["failed"][0]["failures"] != 0 and report["keys"][0]["members"] == 2 and report
    report = wait_until(told, "the agent has seen the failure, and all keys")
    assert report["members"] == {"total": 3, "alive": 2, "leaving": 0, "left": 0, "failed": 1}
    (lost,) = report["failed"]
    assert (lost["name"], lost["failures"]) == ("lost", 1 if program is OURS else None)
    assert (lost["since"] is None) == (program is not OURS)
    assert report["unsaved"] == ({} if program is OURS else None)
    (key,) = report["keys"]
    assert re.fullmatch("[0-9a-f]{8}", key["key"]) and key["members"] == key["asked"] == 2


@pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
def test_a_member_that_does_not_list_its_keys_does_not_block_the_report(mixed_cluster, program):
    asked = mixed_cluster.grow(program, "asked", f"-encrypt={KEY}", profile="local")
    mute = mixed_cluster.grow(OURS, "mute", f"-encrypt={KEY}", profile="local", join=[asked])
    done = []
    for command in (["status", "-keys"], ["keys", "-list"]):
        mixed_cluster.wait_all_alive()
        mute.process.send_signal(signal.SIGSTOP)
        try:
            done.append(asked.run(*command, program=OURS))
        finally:
            mute.process.send_signal(signal.SIGCONT)
    shown, listed = done[0].stdout, done[1]
    assert re.fullmatch("on; key [0-9a-f]{8} on 1 of 2 members", lines(shown)["Encryption"])
    assert "Not all members reported their keys" in shown
    assert "Some members lack a key" not in shown
    assert listed.returncode == 1 and f"\n{KEY}  [1/2]\n" in listed.stdout


def test_an_unsaved_file_is_shown_with_its_reason(cluster, tmp_path):
    directory = tmp_path / "tags"
    directory.mkdir()
    agent = cluster.agent(OURS, "web-1", f"-tags-file={directory}/tags.json", profile="local")
    directory.rmdir()
    assert agent.run("tags", "-set=a=b").returncode == 1
    wait_until(lambda: "the tags file could not be saved: " in agent.cli("status"),
               "serf status shows the unsaved tags file")
    assert list(json.loads(agent.cli("status", "-format=json"))["unsaved"]) == ["tags"]


def test_each_kind_of_problem_has_an_exit_status(cluster):
    first = cluster.agent(OURS, "web-1", profile="local")
    alone = first.run("status", "-check")
    assert (alone.returncode, alone.stdout) == (3, "Not known yet. This agent has just started, and has met no other member\n")
    second = cluster.agent(OURS, "web-2", profile="local", join=[first])
    cluster.wait_all_alive()
    good = first.run("status", "-check")
    assert (good.returncode, good.stdout) == (0, "All 2 members are alive\n")
    second.kill()
    cluster.wait_status("web-2", "failed")
    assert first.run("status", "-check").returncode == 2
    first.kill()
    assert first.run("status", "-check").returncode == 2


def test_all_members_are_asked_and_only_what_differs_is_shown(mixed_cluster, tmp_path):
    directory = tmp_path / "tags"
    directory.mkdir()
    first = mixed_cluster.agent(OURS, "web-1", profile="local")
    full = mixed_cluster.agent(OURS, "web-2", f"-tags-file={directory}/tags.json", profile="local", join=[first])
    mixed_cluster.wait_all_alive()
    assert first.cli("status", "-all") == "All 2 members agree, and find nothing wrong\n"
    mixed_cluster.agent(SERF, "old", profile="local", join=[first])
    mixed_cluster.wait_all_alive()
    assert first.cli("status", "-all") == (
        "No report       from members that embed libcserf or run HashiCorp Serf: old\n"
        "All 2 others agree, and find nothing wrong\n")
    directory.rmdir()
    full.run("tags", "-set=a=b")
    wait_until(lambda: "file-unsaved, reported by web-2\n" in first.cli("status", "-all"), "the full disk of another member")
    told = json.loads(first.cli("status", "-all", "-format=json"))
    assert told["old"] is None and told["web-2"]["findings"] == ["file-unsaved"]


def test_all_names_a_failed_member_once_and_accounts_for_a_silent_one(cluster):
    config = {"suspicion_time": "60s"}
    first = cluster.grow(OURS, "web-1", profile="local")
    cluster.grow(OURS, "web-2", profile="local", join=[first])
    database = cluster.grow(OURS, "db-7", profile="local", join=[first])
    database.kill()
    cluster.wait_status("db-7", "failed")
    shown = first.cli("status", "-all")
    assert shown.count("db-7 failed at ") == 1 and shown.count("force-leave") == 1
    checked = first.run("status", "-all", "-check")
    assert checked.returncode == 2 and re.fullmatch(r"db-7 failed at .*\n", checked.stdout)
    asking = cluster.agent(OURS, "asking", profile="local", config=config)
    silent = cluster.agent(OURS, "silent", profile="local", config=config, join=[asking])
    silent.process.send_signal(signal.SIGSTOP)
    try:
        assert json.loads(asking.cli("status", "-all", "-format=json"))["silent"] is None
    finally:
        silent.process.send_signal(signal.SIGCONT)


class Terminal:
    """`serf status -watch` on a terminal."""

    def __init__(self, agent, rows=30, columns=100):
        self.seen = ""
        self.process, self.descriptor = pty.fork()
        if self.process == 0:
            os.execve(OURS.path, ["serf", "status", "-watch", f"-rpc-addr={agent.rpc_address}"],
                      environment(TERM="xterm"))
        fcntl.ioctl(self.descriptor, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def screen(self):
        while select.select([self.descriptor], [], [], 0)[0]:
            self.seen += os.read(self.descriptor, 65536).decode()
        screens = self.seen.split("\x1b[H")[1:]
        complete = [text for text in screens if text.endswith("\x1b[J")] or [""]
        return re.sub(r"\x1b\[\d*[a-zA-Z]|\r", "", complete[-1])

    def wait(self, pattern):
        wait_until(lambda: (re.search(pattern, self.screen()), self.screen()),
                   f"the screen shows /{pattern}/")

    def press(self, keys):
        os.write(self.descriptor, keys.encode())

    def quit(self):
        self.press("q")
        return os.waitstatus_to_exitcode(os.waitpid(self.process, 0)[1])


def test_the_screen_follows_the_cluster_and_the_keys(cluster):
    agent = cluster.agent(OURS, "web-1", profile="local")
    terminal = Terminal(agent)
    terminal.wait(r"(?s)1 alive.*\nweb-1 ")
    cluster.agent(OURS, "web-2", profile="local", join=[agent])
    terminal.wait(r"(?s)2 alive.*\nweb-1 .*\nweb-2 ")
    terminal.press("/web-2")
    terminal.wait(r"Filter: web-2_  \(Enter: done, Esc: show all\)")
    terminal.press("\n")
    terminal.wait(r"(?s)only web-2.*TAGS\nweb-2 ")
    assert "\nweb-1 " not in terminal.screen()
    terminal.press("/äö\x7f")
    terminal.wait(r"Filter: ä_ ")
    terminal.press("\x7f\x7f")
    terminal.wait(r"Filter: _ ")
    terminal.press("\x1b")
    agent.kill()
    terminal.wait("The agent does not answer: ")
    assert terminal.quit() == 0


def test_pods_with_long_names_can_be_told_apart(cluster):
    first = cluster.agent(OURS, "shop-backend-7d9c5b8f4c-x2x7q", profile="local")
    cluster.agent(OURS, "shop-backend-7d9c5b8f4c-k9w4d", profile="local", join=[first])
    terminal = Terminal(first, columns=80)
    terminal.wait(r"\nshop-backend-7d9c5b8f4c-k9w4d  .*\nshop-backend-7d9c5b8f4c-x2x7q  ")
    assert terminal.quit() == 0


def test_a_small_terminal_marks_what_it_leaves_out(cluster):
    tags = [f"-tag=tag{i}={'x' * 40}" for i in range(5)]
    first = cluster.agent(OURS, "web-1", *tags, profile="local")
    cluster.agent(OURS, "web-2-with-a-name-that-is-too-long", profile="local", join=[first])
    terminal = Terminal(first, rows=10, columns=40)
    terminal.wait(r"\nLifeguard +local score .*\n(?s:.*)\nq quit .*…\nNAME +STATUS .*\nweb-1 +alive .*…\nRows 1-1 of 2")
    terminal.press("\n")
    terminal.wait(r"\nweb-1\n.*\n… 5 more lines$")
    terminal.press("\nj")
    terminal.wait(r"\nweb-2-with-a-n…-long  alive .*\nRows 2-2 of 2")
    first.kill()
    terminal.wait(r"^The agent does not answer: .*\nThe data below is \d+s old\nAgent ")
    assert terminal.quit() == 0


def test_arrows_move_to_a_member_and_enter_shows_it(cluster):
    first = cluster.agent(OURS, "web-1", profile="local")
    cluster.agent(OURS, "web-2", "-tag=rack=b", profile="local", join=[first])
    terminal = Terminal(first)
    terminal.wait(r"\nweb-1 .*\nweb-2 ")
    terminal.press("\x1b[B\n")
    terminal.wait(r"\nweb-2\n127\.\S+, alive for \S+, 0 failures\nrack +b")
    terminal.press("\x1b[H\n")
    terminal.wait(r"\nweb-1 .*\nweb-2 ")
    terminal.press("\n")
    terminal.wait(r"\nweb-1\n127\.")
    assert terminal.quit() == 0


def test_a_short_terminal_shows_the_first_lines(cluster):
    terminal = Terminal(cluster.agent(OURS, "web-1", profile="local"), rows=3)
    terminal.wait(r"^(Not known yet.*|This agent is alone.*|1 member is alive)\nAgent .*\nMembers .*$")
    assert terminal.quit() == 0


def test_watching_needs_a_terminal(cluster):
    agent = cluster.agent(OURS, "web-1", profile="local")
    outcome = run(OURS, "status", "-watch", f"-rpc-addr={agent.rpc_address}")
    assert outcome.returncode == 1 and "serf watch" in outcome.stderr
