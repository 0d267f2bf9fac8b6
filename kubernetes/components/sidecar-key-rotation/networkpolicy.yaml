# Lets the Job reach the API server and all members, even in a namespace that denies egress. Its pod has no application.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: sidecar-key-rotation}
spec:
  podSelector:
    matchLabels: {cserf/key-rotation: "true"}
  policyTypes: [Egress]
  egress: [{}]
