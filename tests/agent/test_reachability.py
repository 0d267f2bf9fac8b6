"""The reachability test while members come and go."""

import socket
import subprocess
import threading

import protocol
from agents import OURS, environment, run


def reachability(agent, meanwhile):
    """Runs `serf reachability`, calling `meanwhile` once it has listed the members. Returns its status and output."""
    process = subprocess.Popen([OURS.path, "reachability", f"-rpc-addr={agent.rpc_address}"],
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                               stdin=subprocess.DEVNULL, env=environment(), text=True)
    begun = process.stdout.readline() + process.stdout.readline()
    assert "Starting reachability test" in begun
    meanwhile()
    rest, _ = process.communicate(timeout=75)
    return process.returncode, begun + rest


def serve(listener, members, acks):
    """A fake agent that serves one client, with the given members and acks."""
    connection = listener.accept()[0]
    with connection, connection.makefile("rb") as requests:
        reader = protocol.Reader(requests.read)

        def say(seq, *bodies):
            connection.sendall(protocol.pack({"Error": "", "Seq": seq}) + b"".join(map(protocol.pack, bodies)))

        while head := requests.peek(1) and reader.value():
            if head["Command"] != b"members":
                reader.value()
            if head["Command"] == b"members":
                say(head["Seq"], {"Members": [
                    {"Addr": b"\x7f\0\0\1", "Name": name, "Port": 7946, "Status": status, "Tags": {},
                     **{kind + limit: 5 for kind in ("Protocol", "Delegate") for limit in ("Min", "Max", "Cur")}}
                    for name, status in members.items()]})
            else:
                say(head["Seq"])
            if head["Command"] == b"query":
                for name in acks:
                    say(head["Seq"], {"Type": "ack", "From": name, "Payload": b""})
                say(head["Seq"], {"Type": "done", "From": "", "Payload": b""})


def test_the_ack_of_a_member_that_leaves_hides_no_missing_one():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        members = {"first": "alive", "mute": "alive", "gone": "leaving"}
        threading.Thread(target=serve, args=(listener, members, ["first", "gone"]), daemon=True).start()
        done = run(OURS, "reachability", f"-rpc-addr=127.0.0.1:{listener.getsockname()[1]}")
    assert done.returncode == 1
    assert "Missing acks from:\n\tmute\n" in done.stdout
    assert "Acks from non-live nodes:\n\tgone\n" in done.stdout


def test_a_member_that_fails_meanwhile_is_missing():
    members = {"first": "alive", "gone": "alive"}

    def acks():
        yield "first"
        members["gone"] = "failed"

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, args=(listener, members, acks()), daemon=True).start()
        done = run(OURS, "reachability", f"-rpc-addr=127.0.0.1:{listener.getsockname()[1]}")
    assert (done.returncode, "Missing acks from:\n\tgone\n" in done.stdout) == (1, True), done.stdout


def test_a_member_that_joins_meanwhile_is_not_reported_as_unknown(cluster):
    first = cluster.agent(OURS, "first", profile="wan")
    for number in range(3):
        newcomer = cluster.agent(OURS, f"newcomer-{number}", profile="wan")
        status, text = reachability(first, lambda: newcomer.join(first))
        assert (status, "Successfully contacted all live nodes" in text) == (0, True), text


def test_a_member_that_is_gone_meanwhile_is_not_missing(cluster):
    first = cluster.agent(OURS, "first", profile="wan")
    gone = cluster.grow(OURS, "gone", join=[first], profile="wan")
    missing = cluster.grow(OURS, "missing", join=[first], profile="wan")
    gone.kill()
    status, text = reachability(first, lambda: first.cli("force-leave", "gone"))
    assert (status, "Successfully contacted all live nodes" in text) == (0, True), text
    missing.kill()
    status, text = reachability(first, lambda: None)
    assert (status, "Missing acks from:\n\tmissing\n" in text) == (1, True), text
