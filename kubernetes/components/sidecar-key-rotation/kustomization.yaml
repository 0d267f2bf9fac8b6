# A CronJob, CLUSTER-key-rotation, that rotates the key in the Secret and on all members once a month. List it after
# ../app-sidecar. The cluster's name can then have at most 39 characters. docs/encryption.md is the manual.
#
# Do not use it with ../sidecar-keyring, or if a tool such as Flux, Argo CD or External Secrets manages the Secret.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - account.yaml
  - cronjob.yaml
  - networkpolicy.yaml
replacements:
  - source: {kind: SerfCluster, fieldPath: metadata.name}
    targets:
      - select: &job {kind: CronJob, name: sidecar-key-rotation}
        fieldPaths: [spec.jobTemplate.spec.template.metadata.labels.cserf/cluster]
      - select: *job
        fieldPaths:
          - spec.jobTemplate.spec.template.spec.initContainers.0.envFrom.0.configMapRef.name
          - spec.jobTemplate.spec.template.spec.initContainers.0.envFrom.1.configMapRef.name
          - spec.jobTemplate.spec.template.spec.initContainers.0.envFrom.2.secretRef.name
          - spec.jobTemplate.spec.template.spec.initContainers.0.envFrom.3.secretRef.name
          - spec.jobTemplate.spec.template.spec.containers.0.env.[name=KEY_SECRET].value
          - spec.jobTemplate.spec.template.spec.containers.0.env.[name=LATER_SECRET].value
          - spec.jobTemplate.spec.template.spec.containers.0.env.[name=LATER_KEY].valueFrom.secretKeyRef.name
        options: &prefix {delimiter: "-", index: -1}
      - select: {kind: Role, name: sidecar-key-rotation}
        fieldPaths: [rules.0.resourceNames.0, rules.0.resourceNames.1]
        options: *prefix
      # The cluster's name replaces the word "sidecar" in the objects' own names.
      - select: *job
        fieldPaths: [spec.jobTemplate.spec.template.spec.serviceAccountName]
        options: &first {delimiter: "-", index: 0}
      - select: {kind: RoleBinding, name: sidecar-key-rotation}
        fieldPaths: [roleRef.name, subjects.0.name]
        options: *first
      - select: {name: sidecar-key-rotation}
        fieldPaths: [metadata.name]
        options: *first
