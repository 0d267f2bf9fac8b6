apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: serf
  labels:
    app.kubernetes.io/name: serf
    app.kubernetes.io/part-of: serf
spec:
  # One job name for the whole cluster. The alerts and the dashboard group by it.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: serf
      app.kubernetes.io/component: http
    # A Helm release in the same namespace has its own ServiceMonitor and job name.
    matchExpressions:
      - {key: helm.sh/chart, operator: DoesNotExist}
  endpoints:
    - port: serf-http
      path: /metrics
      interval: 30s
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_label_helm_sh_chart], regex: .+, action: drop}
