apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: serf-sidecar-ingress
spec:
  podSelector:
    matchLabels: {cserf/cluster: CLUSTER}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {cserf/cluster: CLUSTER}
      ports:
        - {protocol: TCP, port: 7946}
        - {protocol: UDP, port: 7946}
