# The base with an example application in each pod; see workload.yaml. The base's NetworkPolicy applies to the whole
# pod, so an application needs a second policy for its own traffic. To add the agent to an existing workload, use
# components/app-sidecar instead.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - workload.yaml
patches:
  # The application's pods are the members, so the base's Deployment is not needed.
  - target:
      kind: Deployment
      name: serf$
    patch: |
      $patch: delete
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: serf
  # The base's rule for the API server would give the application every private HTTPS service. To add one with your own
  # addresses, see "Allow the API server" in docs/sidecar.md.
  - target:
      kind: NetworkPolicy
      name: ^serf$
    patch: |
      - {op: test, path: /spec/egress/2/ports/0/port, value: 443}
      - {op: remove, path: /spec/egress/2}
  # Port numbers, because Kubernetes before 1.33 does not resolve the named ports of a sidecar.
  - target:
      kind: Service
      name: serf-members
    patch: |
      - op: replace
        path: /spec/ports/0/targetPort
        value: 7946
      - op: replace
        path: /spec/ports/1/targetPort
        value: 7946
  - target:
      kind: Service
      name: serf-join
    patch: |
      - op: replace
        path: /spec/ports/0/targetPort
        value: 7946
  - target:
      kind: Service
      name: serf-http
    patch: |
      - op: replace
        path: /spec/ports/0/targetPort
        value: 7374
images:
  - name: cserf
    newTag: 0.18.0
