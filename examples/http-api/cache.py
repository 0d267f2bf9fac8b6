#!/usr/bin/env python3
"""A cache that follows its cluster. Type `store KEY` or `invalidate KEY`. See docs/http-api.md."""
import http.client
import json
import os
import socket
import sys
import threading
import time
from typing import Any

cache: set[str] = set()
peers: dict[str, str] = {}  # only the healthy ones: an unreachable peer stays listed, but must get no traffic
address = os.environ.get("SERF_RPC_ADDR", "127.0.0.1:7373")  # after serf setup: unix:/var/lib/serf/rpc.sock
headers = {"Authorization": "Bearer " + os.environ.get("SERF_RPC_AUTH", "none"), "Last-Event-ID": ""}


def connect() -> http.client.HTTPConnection:
    if not address.startswith("unix:"):
        return http.client.HTTPConnection(address, timeout=45)
    connection = http.client.HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.settimeout(45)
    connection.sock.connect(address.removeprefix("unix:"))
    return connection


def agent(method: str, path: str, body: str = "") -> http.client.HTTPResponse:
    connection = connect()
    connection.request(method, "/v1/" + path, body.encode(), headers)
    if (response := connection.getresponse()).status >= 400:
        print("refused:", json.load(response)["error"], flush=True)
    return response


def handle(record: dict[str, Any]) -> None:
    match record:
        case {"event": "reset"}:  # invalidations may have been missed
            cache.clear()
        case {"event": "user", "name": "invalidate", "payload": key}:
            cache.discard(key)
        case {"event": "query", "name": "size", "id": query}:
            agent("POST", f"response/{query}", str(len(cache)))
        case {"event": "members", "members": members}:
            peers.clear()
            peers.update({member["name"]: member["ip"] for member in members if member["healthy"]})
        case {"event": "member-up", "member": {"healthy": True, "name": name, "ip": ip}}:
            peers[name] = ip
        case {"event": "member-up", "member": {"name": name}} | {"event": "member-down", "name": name}:
            peers.pop(name, None)
    print(f"{record['event']}: {len(peers)} peers, {len(cache)} keys", flush=True)


def watch() -> None:
    while True:
        try:
            for line in agent("GET", "watch?event=invalidate&event=size"):
                if line.startswith(b"data: "):
                    handle(json.loads(line[6:]))
                elif line.startswith(b"id: "):
                    headers["Last-Event-ID"] = line[4:].decode().strip()
        except (OSError, ValueError, http.client.HTTPException) as error:  # the agent may be restarting
            print(f"waiting for the agent at {address}: {error}", file=sys.stderr)
        time.sleep(1)


threading.Thread(target=watch, daemon=True).start()
for command, _, key in (line.rstrip("\r\n").partition(" ") for line in sys.stdin):
    if command == "store":
        cache.add(key)
    elif command == "invalidate":
        try:
            agent("POST", "event/invalidate", key)
        except (OSError, http.client.HTTPException) as error:  # the agent is restarting
            print("not sent, try again:", error, flush=True)
