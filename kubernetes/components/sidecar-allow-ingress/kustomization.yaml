# A NetworkPolicy that allows gossip from the other pods of the cluster. List it after ../app-sidecar.
#
# Use it only if a policy already restricts the ingress of every pod in the cluster. A pod that has no such policy would
# lose all its other incoming traffic.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - networkpolicy.yaml
replacements:
  - source: {kind: SerfCluster, fieldPath: metadata.name}
    targets:
      - select: {kind: NetworkPolicy, name: serf-sidecar-ingress}
        fieldPaths:
          - spec.podSelector.matchLabels.cserf/cluster
          - spec.ingress.0.from.0.podSelector.matchLabels.cserf/cluster
      - select: {kind: NetworkPolicy, name: serf-sidecar-ingress}
        fieldPaths: [metadata.name]
        options: {delimiter: "-", index: -1}
configurations:
  - names.yaml
