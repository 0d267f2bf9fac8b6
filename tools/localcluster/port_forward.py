"""Forwards a port on this machine to the HTTP port of a replica, so that a browser can open the web UI.

Replicas in network namespaces are unreachable from outside. A socket, however, stays in the namespace in which it
was created. The listener is therefore created in the user's namespace and passed to a forwarder that runs in the
namespace of the replicas' router.
"""

import json
import socket
import subprocess
import sys

from . import kernel, pods


def listen() -> socket.socket:
    """Listens on the agent's default HTTP port, or on any free one. Call it before entering the namespace."""
    for port in (pods.HTTP_PORT, 0):
        listener = socket.socket()
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listener.bind(("127.0.0.1", port))
            listener.listen(16)
            return listener
        except OSError:
            listener.close()
    raise OSError("no port on 127.0.0.1 is free for the web UI")


class PortForward:
    def __init__(self, listener_fd: int) -> None:
        with socket.socket(fileno=listener_fd) as listener:
            self.address = "127.0.0.1:%d" % listener.getsockname()[1]
            self._forwarder = subprocess.Popen(
                [sys.executable, sys.argv[0], "door", str(listener_fd)], stdin=subprocess.PIPE,
                pass_fds=[listener_fd], start_new_session=True, text=True,
                preexec_fn=kernel.die_with_parent)

    def forward_to(self, pod_address: str) -> None:
        print(json.dumps([pod_address]), file=self._forwarder.stdin, flush=True)
