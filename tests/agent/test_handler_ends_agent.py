"""Event handlers during shutdown. Events from before the shutdown still reach them. A handler that stops its own agent,
in order to restart it, is neither waited for nor killed."""

import signal
import subprocess

import pytest

from agents import OURS, TIMEOUT_S, environment, next_port, wait_until

# A script that waits for its agent to exit, and then continues.
WAIT = "while kill -0 $PPID_OF_AGENT 2>/dev/null; do sleep 0.2; done; echo ended; touch {done}"
STOPS = {
    "builtin kill": "kill -INT $PPID",
    "a kill program in the background": "(sleep 0.2; exec python3 -c 'import os,sys,time; "
                                        "os.kill(int(sys.argv[1]), 2); time.sleep(2)' $PPID) &",
    "serf leave": "{serf} leave -rpc-addr={rpc}",
    "a child in a session of its own": "setsid {serf} leave -rpc-addr={rpc}",
    "TERM": "kill -TERM $PPID",
}


def write_script(cluster, name, text):
    path = cluster.directory / name
    path.write_text("#!/bin/sh\n" + text + "\n", "utf-8")
    path.chmod(0o755)
    return path


CASES = [(how, "0") for how in STOPS] + [("serf leave", "60s"), ("TERM", "60s")]


@pytest.mark.parametrize("how, limit", CASES)
def test_a_handler_that_stops_its_agent_outlives_it(cluster, how, limit):
    done, script = cluster.directory / "done", cluster.directory / "restart.sh"
    agent = cluster.prepare(OURS, "restarting", f"-event-handler=user:restart=exec {script}",
                            f"-handler-timeout={limit}", "-leave-timeout=60s")
    stop = STOPS[how].format(serf=OURS.path, rpc=agent.rpc_address)
    write_script(cluster, "restart.sh", f"agent=$PPID\n{stop}\n" +
                 WAIT.format(done=done).replace("$PPID_OF_AGENT", "$agent"))
    agent.start()
    agent.left = True
    agent.cli("event", "-coalesce=false", "restart")
    assert agent.wait_exit() == (1 if how == "TERM" else 0)
    assert not agent.log_lines("still run")
    wait_until(done.exists, "the script goes on, though its output is read by nobody")


@pytest.mark.parametrize("kind", ["IPv6", "all addresses", "a Unix socket"])
def test_a_handler_that_runs_serf_leave_is_recognized_over_tcp_and_unix_sockets(cluster, kind):
    port = next_port()
    listen, dial = {"IPv6": (f"[::1]:{port}",) * 2,
                    "all addresses": (f"[::]:{port}", f"127.0.0.1:{port}"),
                    "a Unix socket": (f"unix:{cluster.directory}/rpc",) * 2}[kind]
    done, script = cluster.directory / "done", cluster.directory / "leave.sh"
    agent = cluster.prepare(OURS, "leaving", f"-event-handler=member-join=exec {script}",
                            f"-rpc-addr={listen}", "-leave-timeout=60s")
    write_script(cluster, "leave.sh", f"agent=$PPID\n{OURS.path} leave -rpc-addr={dial}\n" +
                 WAIT.format(done=done).replace("$PPID_OF_AGENT", "$agent"))
    with open(agent.log_path, "ab") as log:
        agent.process = subprocess.Popen([OURS.path, *agent.arguments()], stdin=subprocess.DEVNULL,
                                         stdout=log, stderr=log, env=environment())
    agent.left = True
    assert agent.wait_exit() == 0
    assert agent.log_lines("requested the shutdown and is not waited for$")
    wait_until(done.exists, "the script goes on")


def test_a_script_that_asks_the_service_manager_outlives_its_agent(cluster):
    """The test plays the service manager: it is the agent's parent and sends the signal."""
    asked, done = cluster.directory / "asked", cluster.directory / "done"
    agent = cluster.prepare(OURS, "managed", "-event-handler=user=PATH="
                            f"{cluster.directory}:$PATH systemctl restart $PPID", "-leave-timeout=60s")
    write_script(cluster, "systemctl", f"touch {asked}\n" +
                 WAIT.format(done=done).replace("$PPID_OF_AGENT", "$2"))
    agent.start()
    agent.cli("event", "-coalesce=false", "upgrade")
    wait_until(asked.exists, "the manager is asked")
    assert agent.interrupt() == 0
    assert agent.log_lines("Script 'PATH=.*requested the shutdown and is not waited for$")
    wait_until(done.exists, "the script goes on")


ENDS = {
    "INT": ([], signal.SIGINT, 0),
    "INT without a leave": ([{"skip_leave_on_interrupt": True}], signal.SIGINT, 1),
    "TERM": ([], signal.SIGTERM, 1),
    "TERM with a leave": ([{"leave_on_terminate": True}], signal.SIGTERM, 0),
    "serf leave": ([], None, 0),
}


@pytest.mark.parametrize("how", ENDS)
def test_events_sent_just_before_shutdown_reach_their_handlers(cluster, how):
    config, number, status = ENDS[how]
    diary = cluster.directory / "diary"
    script = write_script(cluster, "write.sh",
                          f"sleep 0.3; echo $SERF_EVENT $SERF_USER_EVENT >> {diary}")
    agent = cluster.agent(OURS, "last", f"-event-handler=member-leave,user={script}",
                          "-leave-timeout=60s",
                          **({"config": config[0]} if config else {}))
    agent.cli("event", "held")
    agent.cli("event", "-coalesce=false", "first")
    agent.cli("event", "-coalesce=false", "second")
    agent.left = True
    if number is None:
        agent.cli("leave")
    else:
        agent.process.send_signal(number)
    assert agent.wait_exit() == status
    expected = {"user held", "user first", "user second"} | ({"member-leave"} if not status else set())
    assert {line.strip() for line in diary.read_text("utf-8").splitlines()} == expected


def test_a_slow_handler_does_not_delay_a_shutdown_without_leave(cluster):
    agent = cluster.agent(OURS, "hanging", "-event-handler=user=sleep 600", "-leave-timeout=1s")
    agent.cli("event", "-coalesce=false", "hang")
    agent.wait_log("slow, execution exceeding 1s")
    agent.process.terminate()
    assert agent.wait_exit() == 1
    assert not agent.log_lines("Waiting for script|still run")


def test_a_member_leave_handler_may_request_shutdown_again(cluster):
    done, script = cluster.directory / "done", cluster.directory / "again.sh"
    agent = cluster.prepare(OURS, "again", f"-event-handler=member-leave=exec {script}",
                            "-leave-timeout=60s")
    write_script(cluster, "again.sh",
                 f"agent=$PPID\nkill -INT $agent\n{OURS.path} leave -rpc-addr={agent.rpc_address}\n"
                 + WAIT.format(done=done).replace("$PPID_OF_AGENT", "$agent"))
    agent.start()
    assert agent.interrupt() == 0
    assert not agent.log_lines("still run")
    wait_until(done.exists, "the script goes on")


def test_a_script_can_start_another_agent_after_serf_leave(cluster):
    first = cluster.agent(OURS, "first", "-event-handler=member-leave=sleep 1")
    first.cli("leave")
    cluster.agent(OURS, "second", host=first.host)


def test_sighup_does_not_interrupt_a_leave(cluster):
    """A handler that waits for a file keeps the agent running until the SIGHUP arrives."""
    file = cluster.directory / "go"
    peer = cluster.agent(OURS, "peer")
    agent = cluster.grow(OURS, "leaver", "-leave-timeout=100s",
                         f"-event-handler=user=while [ ! -e {file} ]; do sleep 0.1; done", join=[peer])
    agent.cli("event", "-coalesce=false", "hold")
    agent.wait_log("Received event: user-event: hold")
    agent.left = True
    command = agent.background("leave")
    agent.wait_log("requesting graceful leave")
    agent.process.send_signal(signal.SIGHUP)
    agent.wait_log("SIGHUP ignored")
    file.touch()
    assert agent.wait_exit() == 0
    assert command.wait(TIMEOUT_S) == 0
    cluster.wait_left(agent)


def test_streams_carry_the_last_events(cluster):
    agent = cluster.agent(OURS, "streaming")
    monitor = cluster.directory / "monitor"
    with open(monitor, "wb") as out:
        process = agent.background("monitor", stdout=out, stderr=out)
    wait_until(lambda: b"Event Info" in monitor.read_bytes() or b"[INFO]" in monitor.read_bytes(),
               "the monitor streams")
    agent.cli("event", "held")
    assert agent.interrupt() == 0
    assert process.wait(20) is not None
    text = monitor.read_text("utf-8")
    assert "Name: \"held\"" in text and "member-leave" in text


def test_the_log_names_the_script_that_is_waited_for(cluster):
    agent = cluster.agent(OURS, "waiting", "-event-handler=user=sleep 600", "-leave-timeout=5s")
    agent.cli("event", "-coalesce=false", "hang")
    agent.wait_log("slow, execution exceeding 1s")
    assert agent.interrupt() == 0
    assert agent.log_lines(r"\[INFO\] agent: Waiting for script 'sleep 600'$")
    assert agent.log_lines(r"\[WARN\] agent: Script 'sleep 600' still runs and is not waited for$")
