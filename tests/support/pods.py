"""Gives an agent on this machine what it would have in a pod: its fields, its files and a service account."""

import contextlib
import json

import pytest

from agents import OURS, run
from api_server import ApiServer

POD = {"metadata.name": "serf-7d4b9c-x2k5p", "metadata.namespace": "default",
       "status.podIP": "127.0.0.2", "status.hostIP": "127.0.0.2", "spec.nodeName": "node-1",
       "metadata.labels['topology.kubernetes.io/zone']": ""}
ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
# A mount namespace with the pod's service account directory, on a tmpfs that hides the machine's.
WITH_ACCOUNT = ["unshare", "--mount", "sh", "-c",
                f'mount -t tmpfs none /var/run && mkdir -p {ACCOUNT} && '
                f'mount --bind "$0" {ACCOUNT} && exec "$@"']
PODS = 'provider=k8s label_selector="app=serf,tier in (a,b)"'


def for_this_machine(values, directory):
    """Paths that are mounts in the pod become paths in a directory."""
    keyring = directory / "keyring.json"
    keyring.write_text(json.dumps([run(OURS, "keygen").stdout.strip()]), "utf-8")
    keyring.chmod(0o600)
    moved = {"SERF_AGENT_KEYRING_SOURCE": str(keyring),
             "SERF_AGENT_KEYRING_FILE": str(directory / "copy.json"),
             "SERF_AGENT_SNAPSHOT_PATH": str(directory / "snapshot")}
    return {key: moved.get(key, value) if value else value for key, value in values.items()}


class Pods:
    """Agents with what a pod has: a service account, and an entry at the API server."""

    def __init__(self, cluster):
        self.cluster, self.servers = cluster, []
        self.account = cluster.directory / "account"
        self.account.mkdir()
        self.server = self.add_server()
        self.server.write_account(self.account)

    def add_server(self, **options):
        self.servers.append(ApiServer(**options))
        return self.servers[-1]

    def prepare(self, name, address=PODS, server=None, listed=True, **options):
        """`address` is what -retry-join is given."""
        agent = self.cluster.prepare(OURS, name, f"-retry-join={address}", **options)
        agent.launcher = [*WITH_ACCOUNT, str(self.account)]
        agent.variables = (server or self.server).variables
        if listed:
            self.list(agent)
        return agent

    def start(self, name, *arguments, **options):
        return self.prepare(name, *arguments, **options).start()

    def list(self, agent, **more):
        self.server.set_pod("default", agent.name, agent.host,
                            labels={"app": "serf", "tier": "a"}, ready=False, **more)

    def lists(self, since=0):
        """Returns the requests for the first page of a pod list."""
        return [request for request in self.server.requests[since:]
                if request.path.endswith("/pods") and "continue" not in request.query]

    def dispose(self):
        for server in self.servers:
            server.stop()


@contextlib.contextmanager
def with_api_server(cluster):
    """Yields Pods, and then checks that no agent has logged its token."""
    if run(OURS, "version", launcher=[*WITH_ACCOUNT, "/tmp"]).returncode != 0:
        pytest.skip("no mount namespace can be made here")
    made = Pods(cluster)
    yield made
    for agent in cluster.agents:
        if agent.log_path.exists():
            assert made.server.token not in agent.log()
    made.dispose()
