"""A small HTTP/1.1 server that stands in for an application behind a proxy.

    web_server.py HOST PORT BACKLOG LOG

It is a process of its own, so that it can be killed or paused, and it keeps connections alive, as real servers do.
It answers with its address and the size of the request's body. The paths /slow, /drop and /hang make it answer late,
close the connection instead, or never answer. /slow/N answers after N seconds, /pause/N waits as long before the body,
/headers returns the request's head, and /websocket switches protocols and echoes what it gets. Requests for any path but
/ are noted in LOG. SIGHUP restarts it, without finishing any request."""

import asyncio
import base64
import contextlib
import hashlib
import os
import re
import signal
import sys

SLOW_S = 1.5
RESTART_S = 0.5
WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"  # RFC 6455


async def echo(head: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    key = re.findall(r"(?im)^sec-websocket-key: *(\S+)", head)[0]
    accept = base64.b64encode(hashlib.sha1(f"{key}{WEBSOCKET_GUID}".encode()).digest())
    writer.write(b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                 b"Sec-WebSocket-Accept: " + accept + b"\r\n\r\n")
    while data := await reader.read(4096):
        writer.write(data)


async def respond(path: str, body: str, writer: asyncio.StreamWriter) -> None:
    kind, _, seconds = path[1:].partition("/")
    head = f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n"
    if kind == "pause":
        writer.write(head.encode())
        head = ""
    if kind in ("slow", "pause"):
        await asyncio.sleep(float(seconds or SLOW_S))
    writer.write(f"{head}{body}".encode())


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError, EOFError), contextlib.closing(writer):
        while True:
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            length = re.search(r"(?im)^content-length: *(\d+)", head)
            size = len(await reader.readexactly(int(length[1]) if length else 0))
            method, path, version = head.split()[:3]
            if path != "/":
                with open(sys.argv[4], "a", encoding="utf-8") as log:
                    print(method, path, file=log)
            if path == "/hang":
                await reader.read()
            if path in ("/drop", "/hang"):
                return
            if path == "/websocket":
                return await echo(head, reader, writer)
            await respond(path, head if path == "/headers" else f"{sys.argv[1]} {size}", writer)
            if version == "HTTP/1.0" or re.search(r"(?im)^connection: *close", head):
                return


def restart() -> None:
    os.execvp("sh", ["sh", "-c", f'sleep {RESTART_S}; exec "$@"', "sh", sys.executable, *sys.argv])


async def main() -> None:
    asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, restart)
    server = await asyncio.start_server(serve, sys.argv[1], int(sys.argv[2]), backlog=int(sys.argv[3]))
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
