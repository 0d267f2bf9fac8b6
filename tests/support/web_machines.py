"""Machines with an instance of the service `web`, and the ways in which they fail."""

import contextlib
import subprocess
import sys
from pathlib import Path
from typing import Iterator

from agents import RPC_PORT, listening, next_host, wait_until

PORT = 8080


class WebMachine:
    """An address with a running web_server.py. The caller adds the agent."""

    def __init__(self, directory: Path, backlog: int = 1024) -> None:
        self.host, self.backlog = next_host(), backlog
        self.url = f"http://{self.host}:{PORT}/"
        self.log, self.pid_file = directory / f"{self.host}.requests", directory / f"{self.host}.pid"
        self.log.touch()
        self.start()

    def start(self) -> None:
        self.server = subprocess.Popen([sys.executable, Path(__file__).with_name("web_server.py"), self.host, str(PORT),
                                        str(self.backlog), self.log], stdin=subprocess.DEVNULL)
        self.pid_file.write_text(str(self.server.pid), "ascii")

    def wait_listening(self) -> None:
        wait_until(lambda: listening(self.host, PORT), f"the server on {self.host} listens")

    def crash(self) -> None:
        self.server.kill()
        self.server.wait()

    @property
    def restart_command(self) -> str:
        """A shell command that returns once the old server is gone."""
        return f"kill -HUP $(cat {self.pid_file}); sleep 0.3"

    def agent_config(self, serf: str, **check: object) -> dict[str, object]:
        """Declares the service, and handles the query `deploy` with a drained restart."""
        drain = f"{serf} maint -rpc-addr={self.host}:{RPC_PORT} -service=web"
        return {"failover_time": "500ms", "services": {"web": {"port": PORT, "check": {"url": self.url, **check}}},
                "event_handlers": [f"query:deploy={drain} -run='{self.restart_command}'"]}

    def dead(self) -> contextlib.AbstractContextManager[None]:
        """Drops every packet from and to the machine. Killing its processes would leave a kernel that answers."""
        return firewall(f"dead_{self.host}", f"ip saddr {self.host} drop; ip daddr {self.host} drop")


@contextlib.contextmanager
def firewall(name: str, rules: str) -> Iterator[None]:
    """Applies nftables rules to all packets of this network namespace."""
    table = f"table ip {name} {{ chain input {{ type filter hook input priority 0; {rules}; }}; }}"
    subprocess.run(["nft", "--file", "-"], input=table, text=True, check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete", "table", "ip", name], check=True)
