# One member per node, on the host network. Network policies do not apply there, so do not disable encryption.
# RPC uses a Unix socket in the pod, and HTTP listens on loopback only. Probes run `serf health` in the pod.
#
# If port 7374 of the node is in use, change the two settings that contain it. If 7946 is in use, add the component
# examples/agents/components/gossip-port. With the key-rotation component, make the same changes to its pod, and change
# the two ports 7946 in its NetworkPolicy.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
configMapGenerator:
  - name: serf-settings
    behavior: merge
    literals:
      - SERF_AGENT_RPC_ADDR=unix:/run/serf/rpc.sock
      - SERF_RPC_ADDR=unix:/run/serf/rpc.sock
      - SERF_AGENT_HTTP_ADDR=127.0.0.1:7374
      - SERF_HTTP_ADDR=127.0.0.1:7374
      # Node names are stable, so members are reaped only after a day.
      - SERF_AGENT_RECONNECT_TIMEOUT=24h
      - SERF_AGENT_TOMBSTONE_TIMEOUT=24h
patches:
  - target:
      kind: Service
      name: serf-http
    patch: |
      $patch: delete
      apiVersion: v1
      kind: Service
      metadata:
        name: serf-http
  - target:
      kind: NetworkPolicy
    patch: |
      $patch: delete
      apiVersion: networking.k8s.io/v1
      kind: NetworkPolicy
      metadata:
        name: serf
  # No disruption budget: a drained node loses its member in any case.
  - target:
      kind: PodDisruptionBudget
    patch: |
      $patch: delete
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata:
        name: serf
  - target:
      kind: Deployment
      name: serf
    patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: serf
      spec:
        replicas: null
        strategy: null
        template:
          spec:
            hostNetwork: true
            dnsPolicy: ClusterFirstWithHostNet
            topologySpreadConstraints: null
            affinity: null
            tolerations:
              - operator: Exists
                effect: NoSchedule
            containers:
              - name: serf
                env:
                  - name: SERF_AGENT_NODE_NAME
                    valueFrom:
                      fieldRef:
                        fieldPath: spec.nodeName
                  - name: SERF_AGENT_ADVERTISE
                    valueFrom:
                      fieldRef:
                        fieldPath: status.hostIP
                ports:
                  - containerPort: 7374
                    protocol: TCP
                    $patch: delete
                startupProbe:
                  httpGet: null
                  exec:
                    command: ["/app/serf", "health", "-live"]
                # Less often, because an exec probe costs much more CPU than an HTTP probe.
                readinessProbe:
                  periodSeconds: 15
                  httpGet: null
                  exec:
                    command: ["/app/serf", "health"]
                livenessProbe:
                  httpGet: null
                  exec:
                    command: ["/app/serf", "health", "-live"]
                volumeMounts:
                  - name: run
                    mountPath: /run/serf
            volumes:
              - name: run
                emptyDir:
                  medium: Memory
                  sizeLimit: 1Mi
  - target:
      kind: Deployment
      name: serf
    options:
      allowKindChange: true
    patch: |
      - op: replace
        path: /kind
        value: DaemonSet
      - op: add
        path: /spec/updateStrategy
        value:
          type: RollingUpdate
          rollingUpdate:
            maxUnavailable: 1
