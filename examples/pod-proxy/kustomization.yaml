# An unmodified client that reaches the service `web` through a proxy in its own pod. See README.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - web.yaml
  - client.yaml
  - serf.yaml
components:
  - ../../kubernetes/components/app-sidecar
configMapGenerator:
  - name: pod-proxy-serf-sidecar-settings
    literals:
      - SERF_AGENT_FAILOVER_TIME=500ms
      - SERF_AGENT_DNS_ADDR=127.0.0.1
  - name: client-haproxy
    files:
      - haproxy.cfg
