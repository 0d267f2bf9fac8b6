# A namePrefix or nameSuffix renames the cluster too, so that two copies of an application stay apart.
nameReference:
  - kind: SerfCluster
    fieldSpecs:
      - path: spec/selector/cserf\/cluster
        kind: Service
      - path: spec/template/metadata/labels/cserf\/cluster
      - path: spec/jobTemplate/spec/template/metadata/labels/cserf\/cluster
        kind: CronJob
      - path: metadata/labels/cserf\/cluster
        kind: Pod
