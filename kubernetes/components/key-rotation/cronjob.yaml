# Runs `serf rotate-key` with a short-lived member as its sidecar. If a job fails or is interrupted, the next one
# resumes the rotation.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: serf-key-rotation
  labels:
    app.kubernetes.io/name: serf
    app.kubernetes.io/part-of: serf
spec:
  schedule: "0 3 1 * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels:
            app.kubernetes.io/name: serf
            app.kubernetes.io/part-of: serf
            app.kubernetes.io/component: key-rotation
        spec:
          restartPolicy: Never
          serviceAccountName: serf-key-rotation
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
          initContainers:
            # A native sidecar (Kubernetes 1.29), which leaves the cluster when the command exits.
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
                - name: SERF_AGENT_TAG_PURPOSE
                  value: key-rotation
                # This container has no token and none of the members' volumes, so it always joins
                # through DNS and runs without a snapshot or files.
                - name: SERF_AGENT_RETRY_JOIN
                  value: $(SERF_MEMBERS_SERVICE)
                - name: SERF_AGENT_SNAPSHOT_PATH
                  value: ""
                - name: SERF_AGENT_REJOIN_AFTER_LEAVE
                  value: ""
                - name: SERF_AGENT_RPC_AUTH_FILE
                  value: ""
                - name: SERF_AGENT_HANDLER_DIR
                  value: ""
                - name: SERF_AGENT_RPC_ADDR
                  value: unix:/dev/shm/rpc.sock
                - name: SERF_AGENT_HTTP_ADDR
                  value: 127.0.0.1:7374
                - name: SERF_HTTP_ADDR
                  value: 127.0.0.1:7374
                - name: SERF_AGENT_KEYRING_SOURCE
                  value: /secret/keyring.json
                - name: SERF_AGENT_KEYRING_FILE
                  value: /dev/shm/keyring.json
                # The members' application does not run in this pod.
                - name: SERF_AGENT_SERVICES
                  value: ""
                - name: SERF_AGENT_TAGS
                  value: ""
                - name: SERF_AGENT_ROLE
                  value: ""
                - name: SERF_ONLY_TAGS
                  value: namespace node purpose
              ports:
                - name: serf-tcp
                  protocol: TCP
                  containerPort: 7946
                - name: serf-udp
                  protocol: UDP
                  containerPort: 7946
              # Holds back the command until the member has joined the cluster.
              startupProbe:
                exec:
                  command: ["/app/serf", "health"]
                periodSeconds: 1
                timeoutSeconds: 10
                failureThreshold: 120
              volumeMounts:
                - name: serf-keyring
                  mountPath: /secret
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
          containers:
            - name: rotate
              image: cserf
              imagePullPolicy: IfNotPresent
              command:
                - /app/serf
                - rotate-key
                - -secret=serf-keyring
                - -wait=10m
                - -rpc-addr=unix:/dev/shm/rpc.sock
              volumeMounts:
                - name: token
                  mountPath: /var/run/secrets/kubernetes.io/serviceaccount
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
            - name: serf-keyring
              secret:
                secretName: serf-keyring
                defaultMode: 0440
            # Mounted only in the rotate container.
            - name: token
              projected:
                defaultMode: 0440
                sources:
                  - serviceAccountToken:
                      path: token
                      expirationSeconds: 3600
                  - configMap:
                      name: kube-root-ca.crt
                      items:
                        - key: ca.crt
                          path: ca.crt
                  - downwardAPI:
                      items:
                        - path: namespace
                          fieldRef:
                            fieldPath: metadata.namespace
