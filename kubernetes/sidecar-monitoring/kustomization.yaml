# Scraping, alerts and the dashboard for all sidecars of a namespace, whether kustomize or Helm added them. Apply it once
# per namespace, apart from the applications. If your operator selects objects by a label, add it under `labels:`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# Keeps the objects apart from those of overlays/monitoring.
nameSuffix: -sidecar
resources:
  - podmonitor.yaml
components:
  - ../components/monitoring
patches:
  - patch: |
      $patch: delete
      apiVersion: monitoring.coreos.com/v1
      kind: ServiceMonitor
      metadata:
        name: serf
