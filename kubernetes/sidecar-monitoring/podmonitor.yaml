apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: serf
  labels:
    app.kubernetes.io/name: serf
    app.kubernetes.io/part-of: serf
spec:
  # One job name per cluster. The alerts and the dashboard group by it.
  jobLabel: cserf/cluster
  selector:
    matchExpressions:
      - {key: cserf/cluster, operator: Exists}
      # A cluster that consists of Jobs would count as down between their runs.
      - {key: batch.kubernetes.io/job-name, operator: DoesNotExist}
  podMetricsEndpoints:
    - port: serf-http
      path: /metrics
      interval: 30s
      relabelings:
        # The application's own metrics often have the cluster's name as their job.
        - {sourceLabels: [job], targetLabel: job, replacement: serf-$1}
