# An example application with the agent as a native sidecar, which starts before the application and stops after it.
# An event handler writes the live members to a file that the application reads.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: serf-example
spec:
  replicas: 3
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: serf
      app.kubernetes.io/component: member
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: serf
        app.kubernetes.io/part-of: serf
        app.kubernetes.io/component: member
    spec:
      serviceAccountName: serf
      automountServiceAccountToken: false
      enableServiceLinks: false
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
      initContainers:
        - name: serf
          image: cserf
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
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
            - name: SERF_AGENT_LABEL
              value: $(SERF_AGENT_TAG_NAMESPACE)/serf
            - name: SERF_AGENT_TAG_NODE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: SERF_AGENT_EVENT_HANDLERS
              value: >-
                member-join,member-leave,member-failed,member-update,member-reap=serf members
                -status=alive >/members/alive.new && mv /members/alive.new /members/alive
            - name: SERF_DISCOVERY_ADDRESS
              value: $(SERF_MEMBERS_SERVICE)|$(SERF_JOIN_SERVICE)
            # A mounted Secret is read-only, but `serf keys` changes the keyring, so the agent works on a copy in memory.
            - name: SERF_AGENT_KEYRING_SOURCE
              value: /secret/keyring.json
            - name: SERF_AGENT_KEYRING_FILE
              value: /keyring/keyring.json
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
          # Withdraws the pod's services as soon as it starts terminating. SIGTERM comes only after the application exits.
          lifecycle:
            preStop:
              exec:
                command: [/app/serf, maint, -enable, -reason=terminating]
          volumeMounts:
            - name: members
              mountPath: /members
            - name: serf-keyring
              mountPath: /secret
              readOnly: true
            - name: serf-keyring-copy
              mountPath: /keyring
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              cpu: 500m
              memory: 64Mi
      containers:
        - name: application
          image: cserf
          imagePullPolicy: IfNotPresent
          command:
            - /bin/sh
            - -c
            - |
              trap 'exit 0' TERM
              while :; do
                if [ "$(cat /members/alive 2>/dev/null)" != "$seen" ]; then
                  seen=$(cat /members/alive)
                  echo "$seen"
                fi
                sleep 1 & wait $!
              done
          volumeMounts:
            - name: members
              mountPath: /members
              readOnly: true
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              cpu: 500m
              memory: 64Mi
      volumes:
        - name: members
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
        # Optional, so that the agent starts and explains what is missing, or runs with SERF_AGENT_ENCRYPTION=disabled.
        - name: serf-keyring
          secret:
            secretName: serf-keyring
            optional: true
            defaultMode: 0440
        - name: serf-keyring-copy
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
