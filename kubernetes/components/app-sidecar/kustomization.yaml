# Adds the agent to every workload that has the label cserf/sidecar: "true", in a cluster of this application's own.
# docs/sidecar.md is the manual. Name the cluster with one object in your resources, which is not sent to Kubernetes:
#
#     apiVersion: cserf/v1
#     kind: SerfCluster
#     metadata: {name: shop}
#
# This is ../sidecar with that name in the pod label and in front of each of its objects, so that two applications share
# nothing. A component cannot take parameters, but it can read an object, provided that the kind identifies it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../sidecar
configurations:
  - names.yaml
patches:
  - target: {kind: SerfCluster}
    patch: |
      apiVersion: cserf/v1
      kind: SerfCluster
      metadata:
        name: any
        annotations:
          config.kubernetes.io/local-config: "true"
replacements:
  - source: {kind: SerfCluster, fieldPath: metadata.name}
    targets:
      - select: {kind: Service, name: serf-sidecar-members}
        fieldPaths: [spec.selector.cserf/cluster]
      - select: {kind: Service, name: serf-sidecar-join}
        fieldPaths: [spec.selector.cserf/cluster]
      - select: {kind: Deployment, labelSelector: cserf/sidecar=true}
        fieldPaths: &label [spec.template.metadata.labels.cserf/cluster]
      - select: {kind: StatefulSet, labelSelector: cserf/sidecar=true}
        fieldPaths: *label
      - select: {kind: DaemonSet, labelSelector: cserf/sidecar=true}
        fieldPaths: *label
      - select: {kind: ReplicaSet, labelSelector: cserf/sidecar=true}
        fieldPaths: *label
      - select: {kind: Job, labelSelector: cserf/sidecar=true}
        fieldPaths: *label
      - select: {kind: CronJob, labelSelector: cserf/sidecar=true}
        fieldPaths: [spec.jobTemplate.spec.template.metadata.labels.cserf/cluster]
      - select: {kind: Pod, labelSelector: cserf/sidecar=true}
        fieldPaths: [metadata.labels.cserf/cluster]
  - source: {kind: SerfCluster, fieldPath: metadata.name}
    targets:
      - select: {kind: Service, name: serf-sidecar-members}
        fieldPaths: [metadata.name]
        options: &prefix {delimiter: "-", index: -1}
      - select: {kind: Service, name: serf-sidecar-join}
        fieldPaths: [metadata.name]
        options: *prefix
      - select: {kind: Pod, name: serf-sidecar-agent}
        fieldPaths: [metadata.name]
        options: *prefix
      - select: {kind: ConfigMap, name: serf-sidecar-defaults}
        fieldPaths: [metadata.name, data.SERF_MEMBERS_SERVICE, data.SERF_JOIN_SERVICE, data.SERF_KEY_SECRET]
        options: *prefix
      - select: {kind: Deployment, labelSelector: cserf/sidecar=true}
        fieldPaths: &sources
          - spec.template.spec.initContainers.[name=serf].envFrom.0.configMapRef.name
          - spec.template.spec.initContainers.[name=serf].envFrom.1.configMapRef.name
          - spec.template.spec.initContainers.[name=serf].envFrom.2.secretRef.name
          - spec.template.spec.initContainers.[name=serf].envFrom.3.secretRef.name
        options: *prefix
      - select: {kind: StatefulSet, labelSelector: cserf/sidecar=true}
        fieldPaths: *sources
        options: *prefix
      - select: {kind: DaemonSet, labelSelector: cserf/sidecar=true}
        fieldPaths: *sources
        options: *prefix
      - select: {kind: ReplicaSet, labelSelector: cserf/sidecar=true}
        fieldPaths: *sources
        options: *prefix
      - select: {kind: Job, labelSelector: cserf/sidecar=true}
        fieldPaths: *sources
        options: *prefix
      - select: {kind: CronJob, labelSelector: cserf/sidecar=true}
        fieldPaths:
          - spec.jobTemplate.spec.template.spec.initContainers.[name=serf].envFrom.0.configMapRef.name
          - spec.jobTemplate.spec.template.spec.initContainers.[name=serf].envFrom.1.configMapRef.name
          - spec.jobTemplate.spec.template.spec.initContainers.[name=serf].envFrom.2.secretRef.name
          - spec.jobTemplate.spec.template.spec.initContainers.[name=serf].envFrom.3.secretRef.name
        options: *prefix
      - select: {kind: Pod, labelSelector: cserf/sidecar=true}
        fieldPaths:
          - spec.initContainers.[name=serf].envFrom.0.configMapRef.name
          - spec.initContainers.[name=serf].envFrom.1.configMapRef.name
          - spec.initContainers.[name=serf].envFrom.2.secretRef.name
          - spec.initContainers.[name=serf].envFrom.3.secretRef.name
        options: *prefix
