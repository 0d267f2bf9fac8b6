apiVersion: apps/v1
kind: Deployment
metadata:
  name: serf
spec:
  replicas: 3
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: serf
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: serf
        app.kubernetes.io/component: member
    spec:
      serviceAccountName: serf
      automountServiceAccountToken: false
      # The agent does not need the variables that Kubernetes sets for each Service.
      enableServiceLinks: false
      # A minute for jobs to stop, SERF_AGENT_LEAVE_TIMEOUT, and 15 s more.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 7946
        runAsGroup: 7946
        fsGroup: 7946
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: serf
              app.kubernetes.io/component: member
          matchLabelKeys:
            - pod-template-hash
      # Zones use anti-affinity, because a spread constraint makes the scheduler skip nodes without the label.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: serf
                    app.kubernetes.io/component: member
      containers:
        - name: serf
          image: cserf
          imagePullPolicy: IfNotPresent
          envFrom:
            - configMapRef:
                name: serf-settings
          env:
            - name: SERF_AGENT_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: SERF_AGENT_ADVERTISE
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: SERF_AGENT_TAG_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Keeps two clusters from merging when a pod address is reused.
            - name: SERF_AGENT_LABEL
              value: $(SERF_AGENT_TAG_NAMESPACE)/serf
            - name: SERF_AGENT_TAG_NODE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            # Kubernetes 1.35 copies this label from the node. Without it, the tag is omitted.
            - name: SERF_AGENT_TAG_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: SERF_DISCOVERY_ADDRESS
              value: $(SERF_MEMBERS_SERVICE)|$(SERF_JOIN_SERVICE)
            # A mounted Secret is read-only, but `serf keys` changes the keyring, so the agent works on a copy in memory.
            # /dev/shm outlasts a restart of the container, and unlike an emptyDir does not hold up `kubectl drain`.
            - name: SERF_AGENT_KEYRING_SOURCE
              value: /secret/keyring.json
            - name: SERF_AGENT_KEYRING_FILE
              value: /dev/shm/keyring.json
            # For the command that the agent prints if it has no key.
            - name: SERF_KEY_SECRET
              value: serf-keyring
          ports:
            - name: serf-tcp
              protocol: TCP
              containerPort: 7946
            - name: serf-udp
              protocol: UDP
              containerPort: 7946
            - name: serf-http
              protocol: TCP
              containerPort: 7374
          # Independent of other members, because a restart would not bring them back.
          startupProbe:
            httpGet:
              path: /health/live
              port: serf-http
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          # Ready once the member has joined the cluster, or found that it is the first.
          readinessProbe:
            httpGet:
              path: /health/ready
              port: serf-http
            periodSeconds: 5
            timeoutSeconds: 5
          # Lenient, because restarting a slow member only adds work for all others.
          livenessProbe:
            httpGet:
              path: /health/live
              port: serf-http
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 4
          volumeMounts:
            - name: serf-keyring
              mountPath: /secret
              readOnly: true
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          # A quota may require a CPU limit. This one is far above the agent's use, because throttling delays probes.
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              cpu: 500m
              memory: 64Mi
      volumes:
        # Optional, so that the agent starts and explains what is missing, or runs with SERF_AGENT_ENCRYPTION=disabled.
        - name: serf-keyring
          secret:
            secretName: serf-keyring
            optional: true
            defaultMode: 0440
