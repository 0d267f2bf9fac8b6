# Does nothing, because ../app-sidecar and ../sidecar require a key by themselves. Remove it from your kustomization.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: []
