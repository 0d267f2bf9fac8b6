# A namePrefix or nameSuffix renames the cluster, so the policy has to follow.
nameReference:
  - kind: SerfCluster
    fieldSpecs:
      - path: spec/podSelector/matchLabels/cserf\/cluster
        kind: NetworkPolicy
      - path: spec/egress/to/podSelector/matchLabels/cserf\/cluster
        kind: NetworkPolicy
