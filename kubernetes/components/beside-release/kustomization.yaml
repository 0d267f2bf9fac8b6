# For a cluster that shares a namespace with a Helm release. Restricts the Services to pods with the label
# app.kubernetes.io/part-of, which the base sets and the chart does not. Set it on your own workloads too. The base
# cannot require it, because existing workloads may lack it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: Service
      labelSelector: app.kubernetes.io/part-of=serf
    patch: |
      - op: add
        path: /spec/selector/app.kubernetes.io~1part-of
        value: serf
