# Runs `serf rotate-key` beside a short-lived member. If a Job fails or is interrupted, the next one resumes the rotation.
apiVersion: batch/v1
kind: CronJob
metadata: {name: sidecar-key-rotation}
spec:
  schedule: "0 3 1 * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels: {cserf/cluster: CLUSTER, cserf/key-rotation: "true"}
        spec:
          restartPolicy: Never
          serviceAccountName: sidecar-key-rotation
          initContainers:
            - name: serf
              image: cserf:0.18.0
              imagePullPolicy: IfNotPresent
              restartPolicy: Always
              envFrom:
                - configMapRef: {name: serf-sidecar-defaults}
                - configMapRef: {name: serf-sidecar-settings, optional: true}
                - secretRef: {name: serf-sidecar-key, optional: true}
                - secretRef: {name: serf-sidecar-secrets, optional: true}
              env:
                - {name: SERF_AGENT_NODE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
                - {name: SERF_AGENT_ADVERTISE, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
                - {name: SERF_AGENT_TAG_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
                - {name: SERF_AGENT_TAG_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
                - {name: SERF_CLUSTER, valueFrom: {fieldRef: {fieldPath: "metadata.labels['cserf/cluster']"}}}
                - {name: SERF_AGENT_LABEL, value: $(SERF_AGENT_TAG_NAMESPACE)/$(SERF_CLUSTER)}
                - {name: SERF_DISCOVERY_ADDRESS, value: "$(SERF_MEMBERS_SERVICE)|$(SERF_JOIN_SERVICE)"}
                - {name: SERF_AGENT_TAG_PURPOSE, value: key-rotation}
                # The rest clears the members' settings that belong to the application or need its volumes.
                - {name: SERF_ONLY_TAGS, value: namespace node purpose}
                - {name: SERF_AGENT_SERVICES, value: ""}
                - {name: SERF_AGENT_CHECKS, value: ""}
                - {name: SERF_AGENT_TAGS, value: ""}
                - {name: SERF_AGENT_TAGS_FILE, value: ""}
                - {name: SERF_AGENT_ROLE, value: ""}
                - {name: SERF_AGENT_EVENT_HANDLERS, value: ""}
                - {name: SERF_AGENT_HANDLER_DIR, value: ""}
                - {name: SERF_AGENT_SNAPSHOT_PATH, value: ""}
                - {name: SERF_AGENT_REJOIN_AFTER_LEAVE, value: ""}
                - {name: SERF_AGENT_RPC_ADDR, value: ""}
                - {name: SERF_AGENT_RPC_AUTH, value: ""}
                - {name: SERF_AGENT_RPC_AUTH_FILE, value: ""}
              securityContext: &security
                runAsNonRoot: true
                runAsUser: 7946
                runAsGroup: 7946
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
                seccompProfile: {type: RuntimeDefault}
              resources: &resources
                requests: {cpu: 10m, memory: 16Mi}
                limits: {cpu: 250m, memory: 64Mi}
          containers:
            - name: rotate
              image: cserf:0.18.0
              imagePullPolicy: IfNotPresent
              env:
                - {name: SETTLE, value: 2m}
                - {name: WAIT, value: 10m}
                - {name: KEY_SECRET, value: serf-sidecar-key}
                - {name: LATER_SECRET, value: serf-sidecar-secrets}
                - name: LATER_KEY
                  valueFrom: {secretKeyRef: {name: serf-sidecar-secrets, key: SERF_AGENT_ENCRYPT_KEY, optional: true}}
              command:
                - /bin/sh
                - -ec
                - |
                  # A key in the later source overrides the first, so new pods would start with that one.
                  [ -z "$LATER_KEY" ] || KEY_SECRET=$LATER_SECRET
                  # An agent that has not joined would resume a rotation without the other members.
                  serf wait -alive=2 -timeout=2m
                  exec serf rotate-key -secret="$KEY_SECRET" -key=SERF_AGENT_ENCRYPT_KEY -settle="$SETTLE" -wait="$WAIT"
              securityContext: *security
              resources: *resources
