apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: serf
spec:
  maxUnavailable: 1
  # Keeps a drain from evicting all unready members at once.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: serf
      app.kubernetes.io/component: member
    matchExpressions:
      # A Helm release in the same namespace has its own budget, and a pod with two budgets cannot be evicted.
      - {key: helm.sh/chart, operator: DoesNotExist}
      # A Job has no scale subresource, so a budget that selected one of its pods would never allow an eviction.
      - {key: batch.kubernetes.io/job-name, operator: DoesNotExist}
