# Encrypts the sidecar's gossip with SERF_AGENT_ENCRYPT_KEY from the sidecar's Secret. List it after ../app-sidecar or
# ../sidecar, which load that Secret only if it exists. With this reference, a pod waits until the key is there, instead
# of starting unencrypted and forming a cluster of its own. Prefer ../sidecar-keyring, whose key can be rotated.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: Deployment|StatefulSet|DaemonSet|ReplicaSet|Job
      labelSelector: cserf/sidecar=true
    patch: |
      - {op: test, path: /spec/template/spec/initContainers/0/name, value: serf}
      - op: add
        path: /spec/template/spec/initContainers/0/env/0
        value: {name: SERF_AGENT_ENCRYPT_KEY, valueFrom: {secretKeyRef: {key: SERF_AGENT_ENCRYPT_KEY}}}
      - op: copy
        from: /spec/template/spec/initContainers/0/envFrom/2/secretRef/name
        path: /spec/template/spec/initContainers/0/env/0/valueFrom/secretKeyRef/name
  - target:
      kind: CronJob
      labelSelector: cserf/sidecar=true
    patch: |
      - {op: test, path: /spec/jobTemplate/spec/template/spec/initContainers/0/name, value: serf}
      - op: add
        path: /spec/jobTemplate/spec/template/spec/initContainers/0/env/0
        value: {name: SERF_AGENT_ENCRYPT_KEY, valueFrom: {secretKeyRef: {key: SERF_AGENT_ENCRYPT_KEY}}}
      - op: copy
        from: /spec/jobTemplate/spec/template/spec/initContainers/0/envFrom/2/secretRef/name
        path: /spec/jobTemplate/spec/template/spec/initContainers/0/env/0/valueFrom/secretKeyRef/name
  - target:
      kind: Pod
      labelSelector: cserf/sidecar=true
    patch: |
      - {op: test, path: /spec/initContainers/0/name, value: serf}
      - op: add
        path: /spec/initContainers/0/env/0
        value: {name: SERF_AGENT_ENCRYPT_KEY, valueFrom: {secretKeyRef: {key: SERF_AGENT_ENCRYPT_KEY}}}
      - op: copy
        from: /spec/initContainers/0/envFrom/2/secretRef/name
        path: /spec/initContainers/0/env/0/valueFrom/secretKeyRef/name
