# Agent settings, as environment variables. The ConfigMap is named after the cluster.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: shop-serf-sidecar-settings
    literals: [SERF_AGENT_LOG_FORMAT=json, SERF_AGENT_FAILOVER_TIME=500ms]
