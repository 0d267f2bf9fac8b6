"""Enforces a namespace's NetworkPolicies with nftables, because the cluster's network plugin does not.

A node routes every packet of its pods, so the rules go into its forward hook, after kube-proxy has translated the
addresses of Services. Peers can only be given as pod selectors or CIDRs."""

from kube_objects import selects

POD_NETWORK = "10.4.0.0/16"
EMPTY_TABLE = "add table ip policies\ndelete table ip policies\n"
# {direction: (the field with a rule's peers, the address of the isolated pod, and that of its peer)}
DIRECTIONS = {"Ingress": ("from", "ip daddr", "ip saddr"), "Egress": ("to", "ip saddr", "ip daddr")}


def _matches(rule, direction, pods):
    """Returns an nftables match for each peer and port that a rule allows."""
    field, _, peer_address = DIRECTIONS[direction]
    peers = [""]
    if rule.get(field):
        assert all(peer.keys() in ({"podSelector"}, {"ipBlock"}) for peer in rule[field]), rule
        addresses = [address for address, labels in pods.items()
                     if any(selects(peer["podSelector"], labels) for peer in rule[field] if "podSelector" in peer)]
        addresses += [peer["ipBlock"]["cidr"] for peer in rule[field] if "." in peer.get("ipBlock", {}).get("cidr", "")]
        peers = [f"{peer_address} {address}" for address in addresses]
    ports = [f"{port['protocol'].lower()} dport {port['port']}" for port in rule.get("ports", [])] or [""]
    return [f"{peer} {port}" for peer in peers for port in ports]


def _chain(direction, namespaces):
    """`namespaces` has the policies and the pods of each one."""
    _, own_address, _ = DIRECTIONS[direction]
    lines = ["type filter hook forward priority 0", "ct state established,related accept"]
    for policies, pods in namespaces:
        for address, labels in pods.items():
            isolating = [policy for policy in policies
                         if direction in policy["policyTypes"] and selects(policy["podSelector"], labels)]
            rules = [rule for policy in isolating for rule in policy.get(direction.lower(), [])] if isolating else [{}]
            lines += [f"{own_address} {address} {match} accept" for rule in rules for match in _matches(rule, direction, pods)]
    return "\n".join([f"chain {direction}_rules {{", *lines, f"{own_address} {POD_NETWORK} drop", "}\n"])


def _load(cluster, rules):
    path = cluster.directory / "policies.nft"
    path.write_text(rules, "ascii")
    for node in cluster.nodes:
        cluster.run_on(node, "nft", "--file", path)


def _policies_and_pods(namespace):
    return ([item["spec"] for item in namespace.get("networkpolicies")["items"]],
            {pod["status"]["podIP"]: pod["metadata"].get("labels", {}) for pod in namespace.get("pods")["items"]
             if "podIP" in pod["status"]})


def enforce(*namespaces):
    """Applies the policies as the API server has them now. Pods that start later, or in another namespace, are cut off."""
    contents = list(map(_policies_and_pods, namespaces))
    chains = "".join(_chain(direction, contents) for direction in DIRECTIONS)
    _load(namespaces[0].cluster, f"{EMPTY_TABLE}table ip policies {{\n{chains}}}\n")


def lift(cluster):
    _load(cluster, EMPTY_TABLE)
