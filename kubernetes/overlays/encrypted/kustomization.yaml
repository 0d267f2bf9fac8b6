# The base, with encrypted gossip and key rotation. See the components.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../components/encrypted
  - ../../components/key-rotation
