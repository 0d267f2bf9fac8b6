# Allows gossip between members, DNS, and HTTP from the `monitoring` namespace. Everything else is blocked.
# Probes come from the node and are always allowed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: serf
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: serf
    # A Helm release in the same namespace has its own policy.
    matchExpressions:
      - {key: helm.sh/chart, operator: DoesNotExist}
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: serf
      ports:
        - protocol: TCP
          port: 7946
        - protocol: UDP
          port: 7946
    # Clients that may read health, metrics and members.
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - protocol: TCP
          port: 7374
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: serf
      ports:
        - protocol: TCP
          port: 7946
        - protocol: UDP
          port: 7946
    - ports:
        - protocol: TCP
          port: 53
        - protocol: UDP
          port: 53
        # OpenShift's DNS uses port 5353.
        - protocol: TCP
          port: 5353
        - protocol: UDP
          port: 5353
