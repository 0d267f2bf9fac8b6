"""The way from a browser on this machine to the HTTP port of a replica.

Replicas in network namespaces can't be reached from outside. But a socket stays in the namespace
where it was made: the door listens where the user is, and connects from the replicas' router.
"""

import json
import socket
import subprocess
import sys

from . import kernel, pods


def listen():
    """At the agent's own port, if it is free; made before the supervisor has its namespace."""
    for port in (pods.HTTP_PORT, 0):
        listener = socket.socket()
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listener.bind(("127.0.0.1", port))
            listener.listen(16)
            return listener
        except OSError:
            listener.close()
    raise OSError("no port on 127.0.0.1 is free for the page")


class Door:
    def __init__(self, listener_fd):
        with socket.socket(fileno=listener_fd) as listener:
            self.address = "127.0.0.1:%d" % listener.getsockname()[1]
            self._forwarder = subprocess.Popen(
                [sys.executable, sys.argv[0], "door", str(listener_fd)], stdin=subprocess.PIPE,
                pass_fds=[listener_fd], start_new_session=True, text=True,
                preexec_fn=kernel.die_with_parent)

    def lead_to(self, pod_address):
        self._forwarder.stdin.write(json.dumps([pod_address]) + "\n")
        self._forwarder.stdin.flush()
