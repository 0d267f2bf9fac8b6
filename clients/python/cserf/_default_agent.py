"""Finds the agent if no address is given, by the same rule as the serf command.

The default port comes first, and then the socket of the installed agent. After `serf setup`, that
agent has left the port, and any local user can take it. A token or a job must not end up there.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import re
from pathlib import Path

DEFAULT_ADDRESS = "127.0.0.1:7373"
_STATE_DIRECTORY = "/var/lib/serf"
_SOCKET = f"{_STATE_DIRECTORY}/rpc.sock"
_RUNTIME_SOCKET = "/run/cserf/rpc.sock"  # where the agent listens while its disk is full
_CLUSTER_FILE = "/etc/serf/cluster.json"
_SETUP_COPY = f"/var/lib/serf-setup{_CLUSTER_FILE}"
_TABLES = "/proc/self/net"  # Without them, the port may well have a listener.

# The kernel's notation: any address or 127.0.0.1 in either byte order, and port 7373.
_DEFAULT_PORT = re.compile(rb"(0+|\w*0100007F|\w*7F000001):1CCD")
_LISTEN = b"0A"


def default_address() -> str:
    """Call it for each connection, because the agent may start, or be set up, after the application."""
    try:
        agent_user = os.stat(f"{_STATE_DIRECTORY}/.").st_uid
    except OSError:
        return DEFAULT_ADDRESS
    path = next(filter(os.path.exists, (_SOCKET, _RUNTIME_SOCKET)), None)
    if _is_set_up():
        owners = _port_owners()
        uses_port = bool(owners) and owners <= {os.geteuid(), agent_user}
    else:
        uses_port = not path or not os.access(f"{_TABLES}/tcp", os.R_OK) or bool(_port_owners())
    return DEFAULT_ADDRESS if uses_port else f"unix:{path or _SOCKET}"


def connection_fix(address: str, error: OSError) -> str:
    """Says what to do about a failure to connect."""
    if address.startswith("unix:") and isinstance(error, PermissionError):
        return f'{_access_fix()}, or without serf setup, add "application:{_user()}" to the agent\'s setting rpc_users'
    fix = "start it, or check SERF_RPC_ADDR"
    if address == DEFAULT_ADDRESS and os.path.isdir(_STATE_DIRECTORY) and not os.access(_STATE_DIRECTORY, os.X_OK):
        return f"{fix}; after serf setup, it listens on {_SOCKET}, which this user may not open: {_access_fix()}"
    return fix


def _access_fix() -> str:
    return f'run "sudo serf setup access {_user()}"'


def _user() -> str:
    """The agent knows only the names in /etc/passwd, and any other user by its ID."""
    user_id = str(os.geteuid())
    with contextlib.suppress(OSError):
        for line in Path("/etc/passwd").read_text("utf-8", "replace").splitlines():
            if line.split(":")[2:3] == [user_id]:
                return line.partition(":")[0]
    return user_id


def _is_set_up() -> bool:
    with contextlib.suppress(OSError):
        return os.path.exists(_SETUP_COPY) or f'"unix:{_SOCKET}"'.encode() in Path(_CLUSTER_FILE).read_bytes()
    return False


def _port_owners() -> set[int]:
    """Returns the users who listen on the default port. The kernel lists listeners before connections."""
    owners: set[int] = set()
    for table in "tcp", "tcp6":
        with contextlib.suppress(OSError), open(f"{_TABLES}/{table}", "rb") as lines:
            rows = map(bytes.split, itertools.islice(lines, 1, None))
            listeners = itertools.takewhile(lambda row: row[3] == _LISTEN, rows)
            owners.update(int(row[7]) for row in listeners if _DEFAULT_PORT.fullmatch(row[1]))
    return owners
