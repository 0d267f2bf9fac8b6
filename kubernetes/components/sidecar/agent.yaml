# The container that the component copies into your workloads. This Pod itself is not part of the output.
apiVersion: v1
kind: Pod
metadata:
  name: serf-sidecar-agent
  annotations:
    config.kubernetes.io/local-config: "true"
spec:
  initContainers:
    - name: serf
      image: cserf:0.18.0
      imagePullPolicy: IfNotPresent
      restartPolicy: Always
      # Later sources override earlier ones. You create the Secret with the key, and the other two if you need them.
      envFrom:
        - configMapRef: {name: serf-sidecar-defaults}
        - configMapRef: {name: serf-sidecar-settings, optional: true}
        - secretRef: {name: serf-sidecar-key, optional: true}
        - secretRef: {name: serf-sidecar-secrets, optional: true}
      env:
        - name: SERF_AGENT_NODE_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: SERF_AGENT_ADVERTISE
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        - name: SERF_AGENT_TAG_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: SERF_AGENT_TAG_NODE
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        - name: SERF_AGENT_TAG_ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
        - name: SERF_AGENT_SERVICES
          valueFrom: {fieldRef: {fieldPath: "metadata.annotations['cserf/services']"}}
        - name: SERF_CLUSTER
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['cserf/cluster']"}}
        # Keeps two clusters from merging when a pod address is reused.
        - name: SERF_AGENT_LABEL
          value: $(SERF_AGENT_TAG_NAMESPACE)/$(SERF_CLUSTER)
        - name: SERF_DISCOVERY_ADDRESS
          value: $(SERF_MEMBERS_SERVICE)|$(SERF_JOIN_SERVICE)
      ports:
        - {name: serf-tcp, protocol: TCP, containerPort: 7946}
        - {name: serf-udp, protocol: UDP, containerPort: 7946}
        - {name: serf-http, protocol: TCP, containerPort: 7374}
      # The application starts once the agent answers. It does not wait for a join, so that unreachable peers or a DNS
      # outage cannot keep it down. Both probes are commands, because a service mesh redirects HTTP probes to its proxy,
      # which may start only after all init containers.
      startupProbe:
        exec: {command: [/app/serf, health, -live]}
        periodSeconds: 1
        timeoutSeconds: 5
        failureThreshold: 60
      # Lenient, because restarting a slow member only adds work for all others. There is no readiness probe: whether
      # the pod gets traffic is the application's decision.
      livenessProbe:
        exec: {command: [/app/serf, health, -live]}
        periodSeconds: 30
        timeoutSeconds: 20
        failureThreshold: 4
      # A sidecar gets SIGTERM only after the application has exited, but its preStop hook runs at once. The hook
      # withdraws the pod's services, and the application can use the agent until it exits.
      lifecycle:
        preStop:
          exec:
            command: [/app/serf, maint, -enable, -reason=terminating]
      securityContext:
        runAsNonRoot: true
        runAsUser: 7946
        runAsGroup: 7946
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
        seccompProfile: {type: RuntimeDefault}
      # A quota may require a CPU limit. This one is far above the agent's use, because throttling delays probes.
      resources:
        requests: {cpu: 10m, memory: 16Mi}
        limits: {cpu: 250m, memory: 64Mi}
