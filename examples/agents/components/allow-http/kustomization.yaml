# Admits HTTP from the namespace `observability` instead of `monitoring`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: NetworkPolicy
      name: serf
    patch: |
      - op: replace
        path: /spec/ingress/1/from
        value:
          - namespaceSelector:
              matchLabels:
                kubernetes.io/metadata.name: observability
