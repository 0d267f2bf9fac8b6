"""The pod of the key rotation CronJob: an agent, and the command that starts once the agent has joined."""

from agents import TIMEOUT_S, wait_until
from localcluster import pods

from testcluster.flavors import JOB, ROTATION, containers


class RotationJob:
    """`times` overrides the manifest's timeouts: settle="1s", wait="10s"."""

    def __init__(self, cluster, **times):
        self.cluster = cluster
        self.member = cluster.create(flavor=JOB)[0]
        cluster.wait_ready(self.member)
        self._log_path = cluster.new_path("rotate-key", ".log")
        variables = {
            **pods.container_environment(self.member.name, cluster.configuration, cluster.programs),
            **pods.api_server_links(cluster.network.api_server)}
        self._process = self.member.run_container(
            self._command(times), {key: str(value) for key, value in variables.items()},
            self._log_path, with_token=True)

    def _command(self, times):
        program, *words = containers(ROTATION)["rotate"]["command"]
        words = [word for word in words if word.split("=")[0].lstrip("-") not in times]
        return [program.replace("/app", str(self.cluster.programs)), *words,
                *(f"-{name}={value}" for name, value in times.items())]

    def said(self):
        return self._log_path.read_text("utf-8")

    def wait_for_output(self, words):
        def has_printed():
            assert words in self.said() or self._process.poll() is None, self.said()
            return words in self.said()
        wait_until(has_printed, f"the job says {words!r}")

    def finish(self):
        """The command ends, and then the member. Returns the command's exit status."""
        status = self._process.wait(3 * TIMEOUT_S)
        self.cluster.delete([self.member])
        self.cluster.all_left([self.member])
        return status
