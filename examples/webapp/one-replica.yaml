# A patch for the tutorial's last step. By default, Kubernetes tolerates an unreachable node for five minutes.
spec:
  replicas: 1
  template:
    spec:
      tolerations:
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
