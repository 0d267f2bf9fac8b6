"""A namespace of the cluster, as seen through kubectl."""

import base64
import json
import os

from agents import wait_until

POLICY = "pod-security.kubernetes.io/enforce"


def _new_key():
    return base64.b64encode(os.urandom(32)).decode()


class Namespace:
    def __init__(self, cluster, name, standard="restricted", selector="app.kubernetes.io/component=member"):
        """`selector` selects the pods that should form a cluster."""
        self.cluster, self.name, self.selector = cluster, name, selector
        self.create({"apiVersion": "v1", "kind": "Namespace",
                     "metadata": {"name": name, "labels": {POLICY: standard}}})

    def kubectl(self, *words, **more):
        return self.cluster.run("kubectl", f"--namespace={self.name}", *words, **more)

    def must(self, *words, **more):
        done = self.kubectl(*words, **more)
        assert done.returncode == 0, f"kubectl {' '.join(map(str, words))}: {done.stdout}{done.stderr}"
        return done.stdout

    def helm(self, *words, **more):
        done = self.cluster.run("helm", f"--namespace={self.name}", *words, **more)
        assert done.returncode == 0, f"helm {' '.join(map(str, words))}: {done.stdout}{done.stderr}"
        return done.stdout

    def serf(self, pod, *words):
        return self.must("exec", pod, "--container=serf", "--", "serf", *words)

    def create(self, content):
        self.must("create", "--filename=-", input=json.dumps(content))

    def create_keyring(self):
        """The Secret of the base."""
        self.must("create", "secret", "generic", "serf-keyring", f"--from-literal=keyring.json={json.dumps([_new_key()])}")

    def create_sidecar_key(self, cluster=None):
        """The Secret of a sidecar. The component `sidecar` has no cluster name."""
        self.must("create", "secret", "generic", f"{cluster}-serf-sidecar-key" if cluster else "serf-sidecar-key",
                  f"--from-literal=SERF_AGENT_ENCRYPT_KEY={_new_key()}")

    def fetch(self, pod, path):
        """Returns a page of the agent's HTTP port. With a key, other hosts get only health and metrics."""
        return self.must("exec", pod, "--container=serf", "--", "wget", "-qO-", f"http://127.0.0.1:7374{path}").encode()

    def get(self, *words):
        return json.loads(self.must("get", *words, "--output=json"))

    def wait_rolled_out(self, workload="deployment/serf"):
        self.must("rollout", "status", workload, "--timeout=150s")

    def pods(self, labels=None):
        """Returns {name: pod} for the pods that are not terminating."""
        return {pod["metadata"]["name"]: pod for pod in self.get("pods", f"--selector={labels or self.selector}")["items"]
                if "deletionTimestamp" not in pod["metadata"]}

    def members_by_node(self):
        """How many pods each node has, in ascending order."""
        names = [pod["spec"].get("nodeName") for pod in self.pods().values()]
        return sorted(names.count(name) for name in self.cluster.nodes)

    def members(self, pod):
        """{name: entry} as the pod's agent lists them."""
        done = self.kubectl("exec", pod, "--container=serf", "--", "serf", "members", "-format=json")
        if done.returncode != 0:
            return {}
        return {member["name"]: member for member in json.loads(done.stdout)["members"]}

    def wait_one_cluster(self):
        """Every pod lists exactly the pods' addresses as alive. {pod: address}"""
        def agree():
            wanted = {name: pod["status"].get("podIP") for name, pod in self.pods().items()}
            for name in wanted:
                seen = [member["addr"].rsplit(":", 1)[0] for member in self.members(name).values()
                        if member["status"] == "alive"]
                if sorted(seen) != sorted(map(str, wanted.values())):
                    return False, f"{name} lists {seen}, and there are {wanted}"
            return wanted
        return wait_until(agree, f"the pods of {self.name} are one cluster")

    def keys(self, secret, name):
        return json.loads(base64.b64decode(self.get("secret", secret)["data"][name]))

    def events(self, pod, kind, about=""):
        """The lines of the pod's log about such events."""
        log = self.must("logs", pod, "--container=serf")
        return [line for line in log.splitlines() if f"EventMember{kind}: " in line and about in line]

    def kill_sandbox(self, pod):
        """Ends the pod's agent and, with the process that holds it, the pod's network."""
        found = self.get("pod", pod)
        node, container = found["spec"]["nodeName"], found["status"]["containerStatuses"][0]["containerID"]
        container = container.removeprefix("containerd://")
        shown = self.cluster.run_on(node, "ctr", "--namespace=k8s.io", "containers", "info", container)
        sandbox = json.loads(shown)["Spec"]["annotations"]["io.kubernetes.cri.sandbox-id"]
        # One call kills both. In between, the kubelet could restart the agent, and would then stop it gracefully.
        pids = self.cluster.tasks_on(node)
        self.cluster.run_on(node, "sh", "-c", f"kill -KILL {pids[container]} {pids[sandbox]}")
