"""Follows a page of the manual on the real cluster, as a reader would in one shell."""

import re
import subprocess
import time

from agents import OURS, REPOSITORY, timeout_after


class Reader:
    def __init__(self, namespace, page, directory):
        """The commands run in `directory`, which stands in for the source tree, and use `namespace` by default."""
        self.directory = directory
        self.seconds = {}  # how long each command took
        text = (REPOSITORY / page).read_text("utf-8")
        self.commands = re.findall(r"(?m)^ *\$ (.*)$", text)
        for name in ("kubernetes", "examples"):
            (directory / name).symlink_to(REPOSITORY / name)
        (directory / "bin").mkdir()
        (directory / "bin/serf").symlink_to(OURS.path)
        (directory / "shell-state").touch()
        environment = namespace.cluster.environment
        self.environment = {**environment, "PATH": f"{directory}/bin:{environment['PATH']}",
                            "KUBECONFIG": f"{directory}/kubeconfig", "SERF_AGENT_ADVERTISE": "192.0.2.1"}
        self.run(f"cp {environment['KUBECONFIG']} kubeconfig")
        self.run(f"kubectl config set-context --current --namespace={namespace.name}")

    def run(self, command):
        """Returns the output of a command that must succeed. Its variables and functions carry over to the next one."""
        script = f"set -a\n. ./shell-state\n{command}\n{{ export -p; declare -f; }} >shell-state"
        began = time.monotonic()
        done = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", script], cwd=self.directory, env=self.environment,
                              capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False,
                              timeout=timeout_after(120))  # The tutorial waits two minutes for a new pod.
        self.seconds[command] = time.monotonic() - began
        print(f"$ {command}\n{done.stdout[-1500:]}{done.stderr}", end="")
        assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout.strip()
