# Copies a pod label into the tag `version`. The label is read at startup, and a missing one sets no tag.
#
# With either chart, set tagsFromLabels: {version: app.kubernetes.io/version}. For kubernetes/base, target the Deployment
# `serf`, and replace initContainers/0 with containers/0.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, labelSelector: cserf/sidecar=true}
    patch: |
      - op: add
        path: /spec/template/spec/initContainers/0/env/-
        value:
          name: SERF_AGENT_TAG_VERSION
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['app.kubernetes.io/version']"}}
