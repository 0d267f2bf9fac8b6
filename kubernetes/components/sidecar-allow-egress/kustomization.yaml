# A NetworkPolicy that allows gossip to the other pods of the cluster, and DNS. List it after ../app-sidecar.
# The API server needs a rule with your own addresses; see "Allow the API server" in docs/sidecar.md.
#
# Use it only if a policy already restricts the egress of every pod in the cluster. A pod that has no such policy would
# lose all its other outgoing traffic.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - networkpolicy.yaml
# Nothing reads this variable. It changes the hash in the ConfigMap's name, which restarts the pods. An agent that has
# reached the API server would otherwise take this policy for a node that is cut off, and stop its jobs.
patches:
  - target: {kind: ConfigMap, name: .*serf-sidecar-defaults}
    patch: |
      - {op: add, path: /data/CSERF_EGRESS_POLICY, value: "true"}
replacements:
  - source: {kind: SerfCluster, fieldPath: metadata.name}
    targets:
      - select: {kind: NetworkPolicy, name: serf-sidecar-egress}
        fieldPaths:
          - spec.podSelector.matchLabels.cserf/cluster
          - spec.egress.0.to.0.podSelector.matchLabels.cserf/cluster
      - select: {kind: NetworkPolicy, name: serf-sidecar-egress}
        fieldPaths: [metadata.name]
        options: {delimiter: "-", index: -1}
configurations:
  - names.yaml
