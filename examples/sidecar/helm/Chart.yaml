apiVersion: v2
name: shop
version: "1.0.0"
dependencies:
  - {name: cserf-sidecar, version: 0.18.0, repository: "file://../../../kubernetes/helm/cserf-sidecar"}
