# Settings that name a Service, so that a namePrefix or nameSuffix is applied to them too.
nameReference:
  - kind: Service
    fieldSpecs:
      - path: data/SERF_MEMBERS_SERVICE
        kind: ConfigMap
      - path: data/SERF_JOIN_SERVICE
        kind: ConfigMap
