# The application of docs/tutorial.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - deployment.yaml
  - cronjob.yaml
  - serf.yaml
components:
  - ../../kubernetes/components/app-sidecar
# Optional: peers notice a crash of the application at once, instead of after two failed checks.
configMapGenerator:
  - name: webapp-serf-sidecar-settings
    literals:
      - SERF_AGENT_WATCH_PORTS=true
