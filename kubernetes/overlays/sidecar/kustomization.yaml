# An application with an agent in each pod, see workload.yaml. The NetworkPolicy of the base applies to the whole
# pod, so your application needs a second policy for its own traffic. Policies add up.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - workload.yaml
patches:
  # The pods of the application are the members, so the Deployment of the base is not needed.
  - target:
      kind: Deployment
      name: serf$
    patch: |
      $patch: delete
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: serf
  # Numbers, because Kubernetes before 1.33 does not find named ports of an agent next to an application.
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
    newTag: 0.3.0
