resources:
  - deployment.yaml
  - serf.yaml
components:
  - ../../../kubernetes/components/app-sidecar
