"""The rules that every way to deploy cserf must follow, whether kustomize or Helm rendered its objects."""

import re

from kube_objects import (GOSSIP_PORT, HTTP_PORT, agent_of, filled_in, members_policy, named, service_of, settings,
                          workload)
from manifests import containers_of, pod_of


def check_grace(objects):
    """A minute for jobs, the leave timeout and 15 s more, the job's pod and that of `helm test` too."""
    leave = re.fullmatch(r"(?:(\d+)m)?(?:(\d+)s)?", settings(objects)["SERF_AGENT_LEAVE_TIMEOUT"])
    seconds = 60 * int(leave[1] or 0) + int(leave[2] or 0)
    periods = {item["kind"]: pod_of(item)["spec"]["terminationGracePeriodSeconds"]
               for item in objects if pod_of(item)}
    assert periods and set(periods.values()) == {seconds + 75}, periods
    return seconds


def check_replacing(objects):
    """Checks that updates surge before they terminate, or go one at a time where surge is impossible, and that each
    generation of pods spreads separately."""
    item = workload(objects)
    kind, spec = item["kind"], item["spec"]
    assert spec["minReadySeconds"] >= 10
    if kind == "Deployment":
        assert spec["strategy"]["rollingUpdate"] == {"maxUnavailable": 0, "maxSurge": 1}
    if kind == "DaemonSet":
        assert spec["updateStrategy"]["rollingUpdate"] == {"maxUnavailable": 1}
    budgets = [(item["spec"]["maxUnavailable"], item["spec"]["unhealthyPodEvictionPolicy"])
               for item in objects if item["kind"] == "PodDisruptionBudget"]
    # Members that are not ready yet must not all be evicted together.
    assert budgets == ([] if kind == "DaemonSet" else [(1, "IfHealthyBudget")])
    generation = {"Deployment": "pod-template-hash", "StatefulSet": "controller-revision-hash"}
    for spread in spec["template"]["spec"].get("topologySpreadConstraints", []):
        assert spread["matchLabelKeys"] == [generation[kind]]


def check_target_ports(objects):
    """As EndpointSlices resolve them: by name only among the ordinary containers before Kubernetes 1.33."""
    pod = workload(objects)["spec"]["template"]["spec"]
    agent = agent_of(objects)
    named = {port["name"]: port["containerPort"] for container in pod["containers"]
             for port in container.get("ports", [])}
    offered = {(port["protocol"], port["containerPort"]) for port in agent["ports"]}
    for service in (item for item in objects if item["kind"] == "Service"):
        for port in service["spec"]["ports"]:
            target = port["targetPort"]
            assert (port["protocol"], named.get(target, target)) in offered, (service, named)


def check_spread(objects):
    """On every cluster over its nodes, and over zones where nodes have them."""
    pod = workload(objects)["spec"]["template"]
    for labels in ({}, {"topology.kubernetes.io/zone": "zone-{}"}):
        nodes = [{"kubernetes.io/hostname": f"node-{number}", "kubernetes.io/os": "linux",
                  **{key: value.format(number % 2) for key, value in labels.items()}}
                 for number in range(4)]
        placed = schedule(pod, nodes, 6)
        by_node = sorted(placed.count(node) for node in range(4))
        assert by_node == [1, 1, 2, 2], (labels, by_node)
        if labels:
            assert sum(node % 2 for node in placed) == 3, placed
    # One zone is larger than the others: still both are used from the second member on.
    nodes = [{"kubernetes.io/hostname": f"node-{number}", "kubernetes.io/os": "linux",
              "topology.kubernetes.io/zone": "small" if number == 3 else "large"} for number in range(4)]
    assert 3 in schedule(pod, nodes, 2)


def schedule(pod, nodes, count):
    """Where the scheduler puts `count` pods of a template, each with its labels, on nodes that are equal
    but for their labels. Nodes without one of the keys of all soft constraints get no score of any (this
    is how PodTopologySpread works); preferred anti-affinity scores what shares a topology with pods."""
    spreads = pod["spec"].get("topologySpreadConstraints", [])
    counted = [spread["topologyKey"] for spread in spreads if
               spread["labelSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()]
    terms = pod["spec"].get("affinity", {}).get("podAntiAffinity", {}).get(
        "preferredDuringSchedulingIgnoredDuringExecution", [])
    placed = []

    def shared(node, key):
        value = nodes[node].get(key)
        return sum(value is not None and nodes[other].get(key) == value for other in placed)

    def normal(scores):
        """0 for the worst and 100 for the best."""
        low, high = min(scores), max(scores)
        return [100 if high == low else 100 * (high - score) / (high - low) for score in scores]

    for _ in range(count):
        every = range(len(nodes))
        scored = [node for node in every if all(spread["topologyKey"] in nodes[node] for spread in spreads)]
        spread = dict(zip(scored, normal([sum(shared(node, key) for key in counted) for node in scored])
                          if scored else []))
        apart = normal([sum(term["weight"] * shared(node, term["podAffinityTerm"]["topologyKey"])
                            for term in terms) for node in every])
        # The default weights of the two plugins; ties go to the first node, the worst case.
        total = [2 * spread.get(node, 0) + 2 * apart[node] for node in every]
        placed.append(total.index(max(total)))
    return placed


def check_timeouts(objects):
    values, early = settings(objects), workload(objects)["kind"] == "Deployment"
    assert [values[f"SERF_AGENT_{timeout}_TIMEOUT"] for timeout in ("RECONNECT", "TOMBSTONE")] == (
        ["15m", "1h"] if early else ["24h", "24h"])


def check_exposure(objects, gossip=GOSSIP_PORT):
    """Checks that RPC is private to the pod, as is HTTP on the host network, and that discovery and HTTP use separate
    Services."""
    item = workload(objects)
    on_node = item["spec"]["template"]["spec"].get("hostNetwork", False)
    services = [item for item in objects if item["kind"] == "Service"]
    offered = {item["metadata"]["name"].rpartition("-")[2]:
               {port["port"] for port in item["spec"]["ports"]} for item in services}
    assert offered == {"members": {gossip}, "join": {gossip}, **({} if on_node else {"http": {HTTP_PORT}})}
    ports = {port["containerPort"] for port in agent_of(objects)["ports"]}
    assert ports == ({gossip} if on_node else {gossip, HTTP_PORT})
    assert not [container["name"] for _, container in containers_of(objects)
                if container.get("ports") and container["name"] != "serf"]
    if not on_node:
        assert service_of(objects, "-http")["spec"]["type"] == "ClusterIP"


def check_policy(policy, port=GOSSIP_PORT, has_application=False):
    """Checks that ingress is limited to gossip from members and HTTP from allowed clients, and egress to gossip, DNS
    and, unless the pods have an application, the API server."""
    spec = policy["spec"]
    assert spec["policyTypes"] == ["Ingress", "Egress"]
    members = [{"podSelector": {"matchLabels": spec["podSelector"]["matchLabels"]}}]
    told, *open_to_all = spec["egress"]
    assert told["to"] == members
    asked = {(entry["protocol"], entry["port"]) for rule in open_to_all for entry in rule["ports"]}
    names = {("TCP", 53), ("UDP", 53), ("TCP", 5353), ("UDP", 5353)}
    assert asked == (names if has_application else names | {("TCP", 443), ("TCP", 6443)})
    gossip, http = spec["ingress"]
    assert gossip["from"] == members
    for rule in (gossip, told):
        assert {(entry["protocol"], entry["port"]) for entry in rule["ports"]} == {
            ("TCP", port), ("UDP", port)}
    assert http["from"] == [{"namespaceSelector": {"matchLabels": {
        "kubernetes.io/metadata.name": "monitoring"}}}]
    assert http["ports"] == [{"protocol": "TCP", "port": HTTP_PORT}]


def check_probes(agent, values, on_node):
    """By HTTP at the pod's port, or from within the pod where HTTP is at the loopback address."""
    probes = {kind: agent[f"{kind}Probe"] for kind in ("startup", "readiness", "liveness")}
    if on_node:
        asked = {kind: probe["exec"]["command"] for kind, probe in probes.items()}
        live, ready = ["/app/serf", "health", "-live"], ["/app/serf", "health"]
        assert values["SERF_AGENT_HTTP_ADDR"] == f"127.0.0.1:{HTTP_PORT}"
        assert values["SERF_HTTP_ADDR"] == values["SERF_AGENT_HTTP_ADDR"]
        assert not [kind for kind, probe in probes.items() if "httpGet" in probe]
    else:
        asked = {kind: probe["httpGet"]["path"] for kind, probe in probes.items()}
        live, ready = "/health/live", "/health/ready"
        ports = {port["name"]: port["containerPort"] for port in agent["ports"]}
        assert values["SERF_AGENT_HTTP_ADDR"] == f":{ports['serf-http']}"
        assert {probe["httpGet"]["port"] for probe in probes.values()} == {"serf-http"}
    # A member that has not joined yet is not ready, but that is no reason to restart it.
    assert asked == {"startup": live, "readiness": ready, "liveness": live}
    liveness = probes["liveness"]
    assert liveness["periodSeconds"] * liveness["failureThreshold"] >= 120


def joined(objects, kind=None):
    """The addresses that the agent joins. Without any, the image takes SERF_DISCOVERY_ADDRESS."""
    values = settings(objects, kind)
    return filled_in(values["SERF_AGENT_RETRY_JOIN"] or values["SERF_DISCOVERY_ADDRESS"], values)


def check_account(objects, name, rules):
    """Checks the account's exact permissions, that no other account has its role, and that the token is mounted only
    where it is needed."""
    role, binding = named(objects, "Role", name), named(objects, "RoleBinding", name)
    assert role["rules"] == rules
    assert binding["roleRef"]["name"] == name and len(binding["subjects"]) == 1
    account = named(objects, "ServiceAccount", binding["subjects"][0]["name"])
    assert account["automountServiceAccountToken"] is False
    return account["metadata"]["name"]


def with_token(pod):
    """The containers that can read the pod's token."""
    volumes = {volume["name"] for volume in pod["volumes"] if any(
        "serviceAccountToken" in source for source in volume.get("projected", {}).get("sources", []))}
    return {container["name"] for container in [*pod.get("initContainers", []), *pod["containers"]]
            for mount in container.get("volumeMounts", []) if mount["name"] in volumes
            and mount["mountPath"] == "/var/run/secrets/kubernetes.io/serviceaccount"}


def check_drain_needs_no_flag(pod):
    assert not [volume["name"] for volume in pod.get("volumes", []) if "emptyDir" in volume]


def check_rotation(objects, secret):
    job = next(item for item in objects if item["kind"] == "CronJob")
    name, spec = job["metadata"]["name"], job["spec"]
    account = check_account(objects, name, [
        {"apiGroups": [""], "resources": ["secrets"], "resourceNames": [secret],
         "verbs": ["get", "patch"]}])
    pod = pod_of(job)["spec"]
    assert spec["concurrencyPolicy"] == "Forbid"
    assert spec["jobTemplate"]["spec"]["activeDeadlineSeconds"] >= 2700 + 2 * 60 + 10 * 60
    assert pod["serviceAccountName"] == account and with_token(pod) == {"rotate"}
    # The agent starts before the command, and does not keep the job from completing.
    (agent,), (rotate,) = pod["initContainers"], pod["containers"]
    assert agent["restartPolicy"] == "Always" and pod["restartPolicy"] == "Never"
    assert agent["startupProbe"]["exec"]["command"] == ["/app/serf", "health"]
    assert rotate["command"][:2] == ["/app/serf", "rotate-key"]
    assert f"-secret={secret}" in rotate["command"]
    socket = settings(objects, "CronJob")["SERF_AGENT_RPC_ADDR"]
    assert f"-rpc-addr={socket}" in rotate["command"] and socket.startswith("unix:/dev/shm/")
    check_drain_needs_no_flag(pod)
    check_rotating_member(objects, pod)


def check_rotating_member(objects, pod):
    """Checks that the job's agent joins the cluster, but is excluded from Services, disruption budgets and spread
    constraints."""
    labels = pod_of(next(item for item in objects if item["kind"] == "CronJob"))["metadata"]["labels"]
    for selector in (named_selectors := selectors_of(objects))["gossip"]:
        assert selector.items() <= labels.items()
    for selector in named_selectors["members"]:
        assert not selector.items() <= labels.items()
    member, job = settings(objects), settings(objects, "CronJob")
    assert job["SERF_AGENT_LABEL"] == member["SERF_AGENT_LABEL"]
    assert joined(objects, "CronJob") == service_of(objects, "-members")["metadata"]["name"]
    assert job["SERF_AGENT_TAG_PURPOSE"] == "key-rotation"
    for unmounted in ("SNAPSHOT_PATH", "RPC_AUTH_FILE", "HANDLER_DIR"):
        assert job[f"SERF_AGENT_{unmounted}"] == ""
    assert job["SERF_AGENT_KEYRING_SOURCE"] == member["SERF_AGENT_KEYRING_SOURCE"]


def selectors_of(objects):
    """Returns the selectors for all gossiping pods, and those for the workload's pods only."""
    policy, http = members_policy(objects), service_of(objects, "-http")
    gossip = [service_of(objects, "-members")["spec"]["selector"]]
    gossip += [policy["spec"]["podSelector"]["matchLabels"]] if policy else []
    members = [http["spec"]["selector"]] if http else []
    members += [item["spec"]["selector"]["matchLabels"] for item in objects
                if item["kind"] == "PodDisruptionBudget"]
    return {"gossip": gossip, "members": members}


def check_discovery(objects, name):
    account = check_account(objects, name, [
        {"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}])
    pod = workload(objects)["spec"]["template"]
    assert pod["spec"]["serviceAccountName"] == account and with_token(pod["spec"]) == {"serf"}
    address = settings(objects)["SERF_AGENT_RETRY_JOIN"]
    selector = re.fullmatch(r'provider=k8s label_selector="(\S+)"', address)[1]
    chosen = dict(part.split("=") for part in selector.split(","))
    assert chosen.items() <= pod["metadata"]["labels"].items()
    return chosen
