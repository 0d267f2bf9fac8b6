# Keeps a pod in the QoS class Guaranteed, which needs equal requests and limits. Keep the CPU limit at 100m or more, or
# the agent answers probes late.
#
# With the library chart, set cserf-sidecar.container.resources.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, labelSelector: cserf/sidecar=true}
    patch: |
      - op: replace
        path: /spec/template/spec/initContainers/0/resources
        value: {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: 100m, memory: 64Mi}}
