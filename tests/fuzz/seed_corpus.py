#!/usr/bin/python3
"""Writes tests/fuzz/corpus: a few valid inputs for each target, so that fuzzing starts from well-formed data.
The inputs are built with the protocol helpers of the interoperability tests."""

import json
import struct
import sys
import zlib
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "support"))
import protocol as p  # noqa: E402
from dns_client import query as dns_query  # noqa: E402
from event_seeds import EVENTS  # noqa: E402

ALIVE = p.alive("friend", "10.0.0.3")
STATE = p.push_pull([p.node_state("friend", "10.0.0.3"),
                     p.node_state("gone", "10.0.0.4", state=p.STATE_DEAD)],
                    p.serf_state(7, {"friend": 3, "gone": 4}, ["gone"], 5, 6,
                                 [None, {"Events": [{"Name": "e", "Payload": b"x"}], "LTime": 3}]),
                    join=True)
SUMMARY = {"Cluster": 9, "Floor": 904, "IDFrom": 1, "IDSums": b"\0\7", "IDs": b"\1\2\3", "Limit": 4096, "More": True,
           "Name": "friend", "Next": 905, "NextID": 2, "NextIndex": 1, "SendSums": b"abcd", "Skipped": 1, "Source": "",
           "Stopping": True, "Sums": b"abcd", "Topics": b"\7",
           "At": 2**50, "AtIsOwn": True, "LastAge": 2**20, "LastLTime": 904, "Settled": True}
EXTENDED_STATE = bytes([p.SERF_PUSH_PULL]) + p.pack({
    "EventLTime": 5000, "EventSummary": SUMMARY, "Horizon": 300, "New": True, "Time": 1700000000,
    "Events": [{"Events": [{"Age": 2**33, "At": 2**50, "CC": True, "ID": 7, "Name": "e", "Payload": b"x", "Wall": 2**50}],
                "LTime": 904}],
    "Failed": [{"Addr": p.address("10.0.0.5"), "Age": 9, "Meta": b"", "Name": "down", "Port": 7946, "Replaced": True,
                "Vsn": bytes(6)}]})
PARTIAL_STATE = p.message(p.PUSH_PULL, {"Nodes": 0, "Partial": True, "UserStateLen": len(EXTENDED_STATE)}) + EXTENDED_STATE
BRIEF_STATE = p.message(p.PUSH_PULL, {"Member": "friend", "Nodes": 0, "Padding": bytes(9), "Partial": True, "Sum": 2**63,
                                      "UserStateLen": len(EXTENDED_STATE)}) + EXTENDED_STATE
ACCEPTS_LARGE_TAGS = bytes([1, 101, 2, 2, 5, 5])
LARGE_TAGS = b"\xff" + p.pack({"a": "x" * 520})
LARGE_TAGS_HASH = bytes.fromhex("d74d37caf92e362e")
LARGE_SUMMARY = p.alive("large", "10.0.0.6", meta=LARGE_TAGS_HASH, versions=ACCEPTS_LARGE_TAGS)[1:]
MANY_TAGS = b"\xff" + p.pack({f"svc:site-{number}": f"{8000 + number}:passing" for number in range(40)})
PACKED_META = {
    "stored": zlib.compress(LARGE_TAGS, 0, wbits=-15), "fixed-codes": zlib.compress(LARGE_TAGS, wbits=-15),
    "dynamic-codes": zlib.compress(MANY_TAGS, wbits=-15), "largest": zlib.compress(bytes(8192), wbits=-15),
    "too-large": zlib.compress(bytes(1 << 20), wbits=-15), "tags": MANY_TAGS,
}
DATAGRAMS = {
    "ping": p.ping("self"),
    "ping-source": p.ping("self", SourceAddr=p.address("10.0.0.3"), SourcePort=7946,
                          SourceNode="friend"),
    "indirect": p.message(p.INDIRECT_PING, {"Nack": True, "Node": "friend", "Port": 7946,
                                            "SeqNo": 3, "Target": p.address("10.0.0.3")}),
    "ack": p.message(p.ACK, {"Payload": None, "SeqNo": 1}),
    "nack": p.message(p.NACK, {"SeqNo": 1}),
    "alive": ALIVE,
    "suspect": p.suspect("friend"),
    "suspect-self": p.suspect("self"),
    "dead": p.dead("friend"),
    "left": p.dead("friend", accuser="friend"),
    "join": p.join_intent("friend", 5),
    "leave": p.leave_intent("friend", 6, True),
    "event": p.user_event("deploy", 4, b"payload"),
    "query": p.query("load", 4, "10.0.0.3", 7946, filters=[b"\x00\x91\xa4self"]),
    "compound": p.with_crc(p.compound(ALIVE, p.join_intent("friend", 2), p.ping("self"))),
    "compressed": p.compress(p.compound(ALIVE, p.suspect("friend"))),
    "ping-padded": p.ping("self", Padding=bytes(40)),
    "ping-revived": p.ping("self", Revived=True),
    "ping-returned": p.ping("self", Returned=1500, Revived=True),
    "ack-notices": p.message(p.ACK, {"Notices": True, "Payload": None, "SeqNo": 1}),
    "ack-extended": p.message(p.ACK, {"Answer": b"\1", "Payload": None, "SeqNo": 1, "Sum": 2**31}),
    "ack-heartbeat": p.message(p.ACK, {"Failover": 500, "Payload": None, "SeqNo": 1}),
    "alert": p.message(p.NACK, {"RTT": 3, "SeqNo": 0, "Silent": "friend"}),
    "alive-summary": p.message(p.NACK, {"Alive": p.alive("large", "10.0.0.6", meta=bytes(8), versions=ACCEPTS_LARGE_TAGS)[1:],
                                        "SeqNo": 0}),
    "alive-packed": p.message(p.NACK, {"Alive": LARGE_SUMMARY, "Meta": PACKED_META["fixed-codes"], "SeqNo": 0}),
    "alive-packed-only": p.message(p.NACK, {"Meta": PACKED_META["fixed-codes"], "Packed": LARGE_SUMMARY, "SeqNo": 0}),
    "alive-repeat": p.compound(ALIVE, p.message(p.NACK, {"Repeat": "self", "SeqNo": 0})),
    "join-extended": p.compound(ALIVE, p.user(p.SERF_JOIN, {"LTime": 5, "Node": "friend", "Restart": 2**40, "Skipped": 900})),
    "event-extended": p.user(p.SERF_EVENT, {"Age": 2**33, "At": 2**50, "CC": True, "ID": 2**31, "LTime": 4, "Name": "e",
                                            "Payload": b"x"}),
    "leave-own": p.user(p.SERF_LEAVE, {"LTime": 6, "Node": "friend", "Own": True, "Prune": False}),
    "query-turn": p.user(p.SERF_QUERY, {"Addr": p.address("10.0.0.3"), "Flags": 1, "ID": 7, "LTime": 4, "Name": "_serf_ping",
                                        "Port": 7946, "Timeout": 10**9, "Turn": p.pack({"Rollout": 1, "Service": "web"})}),
    "query-tag": p.query("load", 4, "10.0.0.3", 7946, filters=[b"\1" + p.pack({"Expr": "^web", "Tag": "role"})], flags=9),
    "relay": p.user(p.SERF_RELAY, {"DestAddr": {"IP": p.address("10.0.0.3"), "Port": 7946, "Zone": ""}, "DestName": "friend"}) +
    bytes([p.SERF_RESPONSE]) + p.pack({"Flags": 0, "From": "other", "ID": 7, "LTime": 4, "Payload": b"x"}),
}


def rpc(command, seq, body=None):
    return p.pack({"Command": command, "Seq": seq}) + (b"" if body is None else p.pack(body))


RPC = {
    "session": rpc("handshake", 1, {"Version": 1}) + rpc("auth", 2, {"AuthKey": "k"}) +
    rpc("members", 3) + rpc("join", 4, {"Existing": ["10.0.0.1", "x"], "Replay": False}) +
    rpc("members-filtered", 5, {"Name": "a.*", "Status": "alive", "Tags": {"role": "w.*"}}) +
    rpc("stream", 6, {"Type": "member-join,user:x"}) + rpc("monitor", 7, {"LogLevel": "debug"}) +
    rpc("tags", 8, {"DeleteTags": ["a"], "Tags": {"b": "c"}}) + rpc("stop", 9, {"Stop": 6}) +
    rpc("force-leave", 10, {"Node": "x", "Prune": True}) + rpc("stats", 11) + rpc("leave", 12),
    "questions": rpc("handshake", 1, {"Version": 1}) +
    rpc("event", 2, {"Coalesce": True, "Name": "deploy", "Payload": b"x"}) +
    rpc("stream", 3, {"Type": "query:load,user"}) +
    rpc("query", 4, {"FilterNodes": ["a", "b"], "FilterTags": {"role": "^w.*"}, "Name": "load",
                     "Payload": b"y", "RelayFactor": 3, "RequestAck": True, "Timeout": 10**9}) +
    rpc("query", 5, {"FilterNodes": None, "FilterTags": None, "Name": "_serf_ping",
                     "Timeout": -1}) +
    rpc("respond", 6, {"ID": 1, "Payload": b"z" * 40}) +
    rpc("get-coordinate", 7, {"Node": "a"}) + rpc("stop", 8, {"Stop": 3}),
    "keys": rpc("handshake", 1, {"Version": 1}) +
    rpc("install-key", 2, {"Key": "AAECAwQFBgcICQoLDA0ODw=="}) +
    rpc("use-key", 3, {"Key": "AAECAwQFBgcICQoLDA0ODw=="}) +
    rpc("remove-key", 4, {"Key": "*"}) + rpc("list-keys", 5),
    "extensions": rpc("tracked-event", 1, {"Name": "deploy", "Wait": 10**9}) + rpc("tags", 2, {"Hold": True}) +
    rpc("stream", 3, {"Changes": True, "Gaps": True, "Type": "*"}) + rpc("query", 4, {"Name": "load", "Statuses": True}) +
    rpc("maintenance", 5, {"Enable": True, "Reason": "upgrade", "Service": "web"}) +
    rpc("lease", 6, {"Action": 1, "Duration": 10**10, "Name": 7, "Quorum": 2, "StopTime": 10**9, "Token": 1}) +
    rpc("report", 7, {"Name": "status", "Seconds": 60}),
}
CONFIG = {
    "full": b'{"node_name": "x", "bind": "127.0.0.1:7946", "tags": {"role": "web"}, "protocol": 5, '
            b'"retry_join": ["a", "b:1"], "retry_interval": "1m30s", "leave_on_terminate": true, '
            b'"event_handlers": ["user:x=y"], "user_event_size_limit": 512, "mdns": '
            b'{"interface": "lo", "disable_ipv4": false}}',
    "unknown": b'{"bogus": 1}',
}
KEYRING = {"two": b'["MDEyMzQ1Njc4OWFiY2RlZg==", "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="]'}
SNAPSHOT = {
    "life": b"\0alive: n1 127.0.0.1:7946\nalive: n2 [::1]:7946\nclock: 1\nnot-alive: n2\n"
            b"event-clock: 3\nquery-clock: 4\n# x\ncoordinate: {}\nalive: n1 127.0.0.9:7946\n",
    "leave": b"\0alive: a 10.0.0.1:1\nclock: 5\nleave\nclock: 6\n",
    "rejoin": b"\1alive: a b 10.0.0.1:1\nclock: 5\nleave\n",
    "failed": b"\0alive: n1 127.0.0.1:7946\n# failed: n2 127.0.0.2:7946 1699999999\n"
              b"# failed: long ago [::1]:7946 5\nnot-alive: n1\n# failed: n1 127.0.0.1:7946 9\n"
              b"# failed: n3 10.0.0.3:1\n# failed: n4 10.0.0.4:4 1700000001\n",
    "torn": b"\0alive: a 10.0.0.1:1\nclock: x\n\0\0\0\nalive: b 10.0.0.2:",
}


def dns_name(text):
    return b"".join(bytes([len(label)]) + label.encode() for label in text.split(".")) + b"\0"


def dns_record(name, kind, data):
    return name + struct.pack(">HHIH", kind, 1, 120, len(data)) + data


POINTER = b"\xc0\x0c"  # to the name of the first question, or record
DNS = {
    "question": struct.pack(">6H", 1, 0, 1, 0, 0, 0) + dns_name("_serf_blue._tcp.local") +
    struct.pack(">HH", 12, 1),
    "answer": struct.pack(">6H", 1, 0x8400, 0, 2, 0, 3) +
    dns_record(dns_name("_serf_blue._tcp.local"), 12, b"\2n1" + POINTER) +
    dns_record(b"\2n1" + POINTER, 33, struct.pack(">HHH", 10, 1, 7946) + dns_name("box")) +
    dns_record(dns_name("box"), 1, b"\x0a\0\0\x03") +
    dns_record(dns_name("box"), 28, b"\xfd" + bytes(14) + b"\1") +
    dns_record(b"\2n1" + POINTER, 16, b"\4text"),
    "mapped": struct.pack(">6H", 1, 0x8400, 0, 1, 0, 0) +
    dns_record(dns_name("box"), 28, bytes(10) + b"\xff\xff\x0a\0\0\3"),
    "loop": struct.pack(">6H", 1, 0x8400, 0, 1, 0, 0) + dns_record(POINTER, 5, POINTER),
}

HTTP = {
    "get": b"GET /health/ready?x=1 HTTP/1.1\r\nHost: a\r\nAccept: */*\r\n\r\n",
    "head": b"HEAD /metrics HTTP/1.0\n\n",
    "post": b"POST / HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc",
}

API_HEADERS = b" HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer t\r\n"
API = {
    "watch": b"GET /v1/watch?service=web&tag=role%3Da+b" + API_HEADERS + b"Last-Event-ID: 1-2\r\nOrigin: null\r\n\r\n",
    "pipelined": (b"POST /v1/event/a%20b" + API_HEADERS + b"Content-Length: 3\r\n\r\nabc") * 2,
    "chunked": b"POST /v1/query/q" + API_HEADERS + b"Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n"
               b"Connection: close\r\n\r\n2\r\nab\r\n1;x=y\r\nc\r\n0\r\nTrailer: 1\r\n\r\n",
    "old": b"PATCH /v1/tags HTTP/1.0\r\nContent-Length: 2\r\n\r\n{}",
}


def chunk(data):
    assert len(data) < 1024
    return bytes([len(data) & 0xff, len(data) >> 8]) + data


# The operations of fuzz_core.
PACKET, WAIT_STEPS, WAIT_SECONDS, ACCEPT, STREAM_DATA, OPENED, JOIN, RESOLVED, MEMBERSHIP = 0, 4, 5, 6, 7, 9, 11, 12, 13
EVENT, QUERY, ANSWER, KEYS, ACK_PINGS, RESPOND, LEASE, CONFIRMED_EVENT, EVENT_RESULT = 14, 15, 16, 17, 19, 20, 21, 22, 23
ROLL_CALL, ACQUIRE, RENEW, RELEASE = range(4)
VERSIONS = {layer + bound: 2 for layer in ("Delegate", "Protocol") for bound in ("Cur", "Max", "Min")}


def step(operation, *arguments, options=0):
    """Encodes a step of fuzz_core that involves 10.0.0.3 and the first stream. An argument is a byte or a span."""
    return bytes([operation, options, 3, 0]) + b"".join(bytes([a]) if isinstance(a, int) else chunk(a) for a in arguments)


def core(*steps, driver=1, keyring=False, failover=False):
    return bytes([driver, keyring + 2 * failover]) + b"".join(steps)


def packet(data):
    return step(PACKET, data)


def acks(answer=b"", coordinate=b""):
    return step(ACK_PINGS, answer, coordinate, options=1)


def lease_question(action, token):
    return packet(p.ping("self", Question=struct.pack(">BBQQI", 0xff, action, 0, token, 2000)))


def vote(voter, host):
    member = {"Addr": p.address(host), "Name": "self", "Port": 7946, "Status": 1, "Tags": {"role": "web"}, **VERSIONS}
    return step(RESPOND, voter, b"\6" + p.pack(member))


def name_conflict(*votes):
    return core(PEERS, packet(p.alive("self", "10.0.0.5", 9)), acks(), SECOND, *votes, SECOND * 8)


def conflict_query(name, time):
    return packet(p.user(p.SERF_QUERY, {"Addr": p.address("10.0.0.5"), "ID": 7, "LTime": time, "Name": "_serf_conflict",
                                        "Payload": name, "Port": 7946, "SourceNode": name, "Timeout": 5 * 10**9}))


def large_member():
    """Its tags are fetched, and then asked for by a peer and by a HashiCorp agent that joins."""
    reply = p.push_pull([p.node_state("large", "10.0.0.6", meta=LARGE_TAGS, versions=ACCEPTS_LARGE_TAGS)])
    request = p.message(p.PUSH_PULL, {"Member": "large", "Nodes": 0, "Partial": True, "UserStateLen": 0})
    pieces = (step(STREAM_DATA, reply[start:start + 200]) for start in range(0, len(reply), 200))
    return core(packet(DATAGRAMS["alive-summary"]), step(OPENED), *pieces, step(ACCEPT), step(STREAM_DATA, request),
                step(ACCEPT), step(STREAM_DATA, STATE), MOMENT, step(OPENED), WAIT)


WAIT, MOMENT, LEAVE = step(WAIT_STEPS, 50), step(WAIT_STEPS, 5), step(MEMBERSHIP, b"")
SECOND = (MOMENT + acks()) * 5  # in which all peers stay alive
PEERS = b"".join(packet(p.alive(name, host, versions=bytes([1, 69, 2, 2, 5, 5])))  # on the overlay
                 for name, host in (("friend", "10.0.0.3"), ("other", "10.0.0.4")))
COORDINATE = p.pack({"Adjustment": 0.0, "Error": 1.5, "Height": 1e-5, "Vec": [0.001] * 8})
KEY_LIST = b"\x08" + p.pack({"Keys": ["MDEyMzQ1Njc4OWFiY2RlZg=="], "Message": "m", "PrimaryKey": "k", "Result": True})
KEY_REQUESTS = b"".join(packet(p.query(f"_serf_{name}", time, "10.0.0.3", 7946, payload=b"\7" + p.pack({"Key": bytes(16)})))
                        for time, name in enumerate(("install-key", "use-key", "remove-key", "list-keys"), 4))
CORE = {
    "life": core(packet(DATAGRAMS["alive"]), WAIT, packet(DATAGRAMS["suspect"]), WAIT,
                 packet(DATAGRAMS["join"]), packet(DATAGRAMS["left"]), WAIT,
                 step(JOIN, b"10.0.0.3"), step(OPENED), step(STREAM_DATA, STATE), WAIT, LEAVE),
    "accepted": core(step(ACCEPT), step(STREAM_DATA, STATE), WAIT, step(WAIT_SECONDS, 200), step(JOIN, b"gone", options=64)),
    "extended-state": core(step(ACCEPT), step(STREAM_DATA, p.push_pull([p.node_state("friend", "10.0.0.3")], EXTENDED_STATE))),
    "partial-state": core(packet(DATAGRAMS["event"]), step(ACCEPT), step(STREAM_DATA, PARTIAL_STATE)),
    "brief-state": core(step(ACCEPT), step(STREAM_DATA, STATE), step(ACCEPT), step(STREAM_DATA, BRIEF_STATE)),
    "large-tags": large_member(),
    "key-requests": core(PEERS, KEY_REQUESTS, step(ANSWER, b"", 0, 0, options=64), keyring=True),
    "policy": core(step(MEMBERSHIP, b"serf", options=96), MOMENT, step(RESOLVED, 0, options=64),
                   step(OPENED), step(STREAM_DATA, STATE), WAIT, WAIT),
    "failed-lookup": core(step(MEMBERSHIP, b"serf", options=96), MOMENT, step(RESOLVED, 0, options=64), step(OPENED),
                          step(STREAM_DATA, STATE), (SECOND + step(RESOLVED, 1)) * 4),
    "questions": core(PEERS, step(QUERY, b"q", options=32), step(RESPOND, b"friend", b"", options=1),
                      step(RESPOND, b"friend", b"p"), WAIT, packet(DATAGRAMS["query"]), step(ANSWER, b"answer", 1, 0), WAIT),
    "keys": core(PEERS, step(KEYS, b"fedcba9876543210"), step(ANSWER, b"", 0, 0, options=64), step(KEYS, b"", options=192),
                 step(RESPOND, b"friend", KEY_LIST), WAIT, keyring=True),
    "overlay": core(PEERS, step(EVENT, b"deploy"), packet(DATAGRAMS["event"]), packet(DATAGRAMS["query"]), WAIT,
                    packet(DATAGRAMS["dead"]), step(EVENT, b"again"), WAIT),
    # Eight commands before the driver takes the first effect, on a protocol without queries.
    "crowd": core(step(KEYS, b"", options=192) * 8, driver=0x75),
    "unreachable": core(PEERS, (SECOND * 2 + packet(DATAGRAMS["alert"]) + MOMENT * 3) * 2, packet(DATAGRAMS["dead"]), WAIT,
                        failover=True),
    "handshake": core(PEERS, MOMENT * 2, step(OPENED), WAIT, failover=True),
    "coordinates": core(PEERS, (step(WAIT_STEPS, 4) + acks(coordinate=b"\1" + COORDINATE)) * 14),
    "lease-holder": core(PEERS, SECOND * 4, step(LEASE, 2, 9, options=ACQUIRE), acks(b"\1"), step(LEASE, 2, 9, options=RENEW),
                         acks(b"\2"), step(LEASE, 2, 9, options=RENEW), LEAVE, acks(b"\2")),
    "lease-denied": core(PEERS, step(LEASE, 2, 9, options=ACQUIRE), acks(b"\0"), step(LEASE, 3, 0, options=ROLL_CALL), WAIT),
    "lease-voter": core(WAIT, WAIT, lease_question(ACQUIRE, 1), lease_question(ACQUIRE, 2), lease_question(RELEASE, 1), WAIT,
                        lease_question(RENEW, 2)),
    "receipt-awaited": core(PEERS, SECOND, step(CONFIRMED_EVENT, b"a"), MOMENT, acks(b"\0\0"), MOMENT, acks(b"\2\0"),
                            step(CONFIRMED_EVENT, b"unconfirmed")),
    "receipt-tracked": core(PEERS, SECOND, step(CONFIRMED_EVENT, b"a", options=1), acks(b"\1\0"), MOMENT, step(EVENT_RESULT),
                            step(ACK_PINGS, b"\3\7", b""), packet(p.dead("other"))),
    "receipt-asked": core(packet(DATAGRAMS["event"]), step(EVENT_RESULT, options=3),
                          packet(p.ping("self", Question=struct.pack(">QII", 4, 0, 0)))),
    "conflict-won": name_conflict(vote(b"friend", "10.0.0.7"), step(RESPOND, b"other", b"\6x")),
    "conflict-lost": name_conflict(vote(b"friend", "10.0.0.7"), vote(b"other", "10.0.0.5")),
    "conflict-voter": core(PEERS, conflict_query(b"friend", 4), acks(), conflict_query(b"unknown", 5),
                           conflict_query(b"other", 6)),
    "conflict-address": core(PEERS, packet(p.alive("friend", "10.0.0.5", 9)), SECOND,
                             packet(p.alive("other", "10.0.0.6", 9)), WAIT),
}
STREAMS = {
    "push-pull": STATE, "compressed": p.compress(STATE), "ping": p.ping("self"),
    "user": p.message(p.USER, {"UserMsgLen": 3}) + b"abc",
    "error": p.message(p.ERR, {"Error": "no"}),
    "sealed": bytes([p.ENCRYPT]) + struct.pack(">I", 40) + b"\x01" * 40,
    "label": bytes([p.LABEL, 4]) + b"blue" + p.ping("self"),
}

PODS = (b'{"kind": "PodList", "metadata": {"continue": "mark"}, "items": [{"metadata": {"annotations": '
        b'{"consul.hashicorp.com/auto-join-port": "gossip"}}, "spec": {"containers": [{"ports": [{'
        b'"name": "gossip", "containerPort": 7946, "hostPort": 7947}]}]}, "status": {"phase": '
        b'"Running", "podIP": "10.0.0.1", "podIPs": [{"ip": "fd00::1"}], "hostIP": "10.1.0.1"}}]}')
SLICES = (b'{"items": [{"addressType": "IPv4", "endpoints": [{"addresses": ["10.0.0.1", "10.0.0.2"], '
          b'"conditions": {"ready": false, "terminating": true}}, {"addresses": ["10.0.0.3"]}]}]}')
# The first byte of fuzz_kube: 0 for a response, 1 for a list, 2 for settings.
KUBE = {
    "sized": b"\0HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(PODS) + PODS,
    "chunked": b"\0HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n"
               b"\r\n%x;a=b\r\n%s\r\n0\r\nTrailer: x\r\n\r\n" % (len(SLICES), SLICES),
    "refusal": b'\0HTTP/1.1 403 Forbidden\r\n\r\n{"kind": "Status", "message": "forbidden"}',
    "pods": b"\1" + PODS, "slices": b"\1" + SLICES,
    "settings": b'\2provider=k8s namespace=prod label_selector="app=serf,tier in (\\"a\\")" '
                b"field_selector=a=b host_network=true",
    "service": b"\2provider=k8s service=serf-members",
}

TAGS = b"\xff" + p.pack({"svc:web": "80:passing:5", "role": "db", "http": "81"})
# Enough members for a truncated response, and then changes to some of them.
ZONE = chunk(p.compress(p.compound(*(p.alive(f"n{i}", f"10.0.1.{i}", meta=TAGS) for i in range(10))))) + chunk(p.compound(
    p.alive("n 6", b"\xfd" + bytes(15), meta=TAGS), p.alive("n1", "10.0.1.1", 2), p.dead("n2")))
DNS_SERVER = {title: b"\1" + ZONE + dns_query(name, kind, size) for title, (name, kind, size) in {
    "service": ("web.service.serf", 1, 0), "srv": ("_web._tcp.service.serf", 33, 4096), "one": ("web.one.serf", 28, 0),
    "tag": ("_http._tcp.db.role.tag.serf", 33, 0), "near": ("db.role.near.serf", 16, 0), "node": ("n1.node.serf", 255, 0),
    "address": ("0a000103.addr.serf", 1, 0), "reverse": ("3.1.0.10.in-addr.arpa", 12, 0), "apex": ("serf", 2, 0),
    "reverse6": ("0." * 30 + "d.f.ip6.arpa", 12, 0)}.items()}
MDNS = {"question": DNS["question"], "answer": DNS["answer"], "instance": dns_query("self._serf_blue._tcp.local", 33),
        "types": dns_query("_services._dns-sd._udp.local", 12)}
EXPRESSION = {title: chunk("db-07 Größe\n".encode()) + pattern for title, pattern in {
    "repeats": rb"^(db|web)-\d{2,}?\s+.*", "classes": rb"(?is)[[:lower:]\p{Lu}][^\x{f6}0-9\W]\PN",
    "escapes": rb"\A(?P<role>\Qdb\E)\b\055(?m:x{0,3}$)|\z"}.items()}
CHECK = {
    "html": b"\4HTTP/1.0 503 No\r\nA: b\r\n folded\r\n\r\n<h1>Bad password</h1> for http://u:p@db/?token=1",
    "chunked": b"\4HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n",
    "relative-redirect": b"\4HTTP/1.1 302 Found\r\nLocation: ./x/../y/\xe9?next=/a#top\r\nContent-Length: 0\r\n\r\n",
    "absolute-redirect": b"\4HTTP/1.1 308 Moved\r\nLocation: https://u:p@SHOP:443//login/..\r\n\r\n",
    "head": b"\1HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n",
}
TEXT = {"services": TAGS, "job": b"running:5:drained:waiting", "host": b"[fd00::1]:7374", "filters": b"member-join,user:deploy,*",
        "duration": b"1d2h0.5ms", "base64": b"MDEyMzQ1Ng==", "json": rb'{"a": "\u00e9\n", "b": [null, 1.5e3]}',
        "address": b"name/[fd00::1%eth0]:7946", "log": "postgres://u:p@db/app?key=1 \u202e\x1b".encode()}


def status_report(time, kind, member, **more):
    finding = {"kind": kind, "what": "It fails", "members": [member], "count": 1, "since": "2023-11-14T22:13:20Z",
               "remedy": "Fix it", "service": "web", "reason": "HTTP 503", "urgent": True}
    return json.dumps({"version": "0.6.0", "time": time, "alive": 2, "failed": 0, "key": "", "findings": [kind],
                       "details": [finding], "settings": {}, **more}).encode() + b"\n"


CLIENT = {
    "members": b"\0" + p.pack({"Members": [{"Addr": p.address("10.0.0.3"), "Name": name, "Port": 7946, "Status": "alive",
                                            "Tags": {"role": "web"}} for name in "ba"]}),
    "receipts": b"\0" + p.pack({"Reports": [{"Member": "a", "Result": "failed", "Status": 3}]}),
    "turn": b"\0" + p.pack({"Agent": 1, "Note": "started", "Passed": True, "Rank": 2**32, "Service": "web", "State": 2}),
    "gap": b"\0" + p.pack({"Count": 3, "Event": "gap", "Reason": "missed"}),
    "stats": b"\0" + p.pack({"agent": {"name": "a"}, "tags": {}}), "coordinate": b"\0" + COORDINATE,
    "reports": b"\1" + status_report(1700000000, "check-failing", "a", omitted=1, services=["web is drained"]) +
    status_report(1700000099, "service-failing", "a", settings={"profile": "wan"}) + b"null",
    "clocks": b'\1{"time": %d}\n{"time": %d}' % (-2**63, 2**63 - 1),
}

INSTANCES = b"\0" + p.pack({"Members": [{"Addr": p.address("10.0.0.3"), "Name": state, "Port": 7946, "Status": "alive",
                                         "Tags": {"role": "a b", "svc:web": f"80:{state}"}} for state in ("passing", "failing")]})
TEMPLATE = {
    "service": b"{{each service=web}}\n{{name}} {{host}}:{{service.port}}{{between}},{{else}}none{{end}}\n" + INSTANCES,
    "fallback": b"{{each fallback=web max=1}}{{tag.role}} {{service.weight}}{{end}}" + INSTANCES,
}
TOKEN = {"fields": b"\x100123456789abcdef\4\12\0\0\1\x1f\x0a", "text": b"serf-token-1-1030313233",
         "key": b"MDEyMzQ1Njc4OWFiY2RlZg==\n", "seeds": b"lb-1,10.0.0.1:8000 [fd00::1]:1"}

NIGHT = 1_800_000_000_000
OLD_RECORD = ["backup", NIGHT, "self", NIGHT, NIGHT, 1, False, "db-1", NIGHT - 9, NIGHT - 9, 5, 1, True, "db-2", 7, NIGHT]
RECORD = [*OLD_RECORD, "", NIGHT, 0, 0, 1]


def notes(*each):
    encoded = [b"".join(map(p.pack, values)) for values in each]
    return b"".join(bytes([len(note)]) + note for note in encoded)


CRON = {"file": p.pack(RECORD) + p.pack(["report", *OLD_RECORD[1:]]),
        "records": notes([1, OLD_RECORD], [1, RECORD, "db-1", "backup"]),
        "requests": notes([5, "db-1", 0, RECORD], [2, "db-1", "backup"], [3, "db-1", 1], [4, "db-1", 1])}

TARGETS = {
    "packet": DATAGRAMS, "core": {**CORE, **{name: core(packet(data), WAIT)
                                             for name, data in DATAGRAMS.items()}},
    "stream": {name: bytes([1, 9]) + data for name, data in STREAMS.items()},
    "dns": DNS, "http": HTTP, "rpc": RPC, "config": CONFIG, "keyring": KEYRING, "snapshot": SNAPSHOT,
    "kube": KUBE, "api": API, "dns_server": DNS_SERVER, "mdns": MDNS, "expression": EXPRESSION, "check": CHECK,
    "events": EVENTS, "client": CLIENT, "template": TEMPLATE, "token": TOKEN, "cron": CRON, "packed_meta": PACKED_META,
    "text": {name: bytes([index]) + data for index, (name, data) in enumerate(TEXT.items())},
    "encryption": {name: bytes([index, 9]) + data for index, (name, data) in enumerate(STREAMS.items())},
}

for target, inputs in TARGETS.items():
    directory = HERE / "corpus" / target
    directory.mkdir(parents=True, exist_ok=True)
    for title, content in inputs.items():
        (directory / title).write_bytes(content)
