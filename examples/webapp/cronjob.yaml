# Invalidates a page every night. The agent starts before the command, and leaves the cluster when it exits.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: refresh
  labels:
    cserf/sidecar: "true"
spec:
  schedule: "0 4 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: refresh
              image: cserf:0.18.0
              command:
                - /bin/sh
                - -c
                - serf wait -service=web -alive=1 -timeout=1m && serf event invalidate:pages home
              securityContext:
                runAsNonRoot: true
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
                seccompProfile: {type: RuntimeDefault}
              resources:
                requests: {cpu: 10m, memory: 32Mi}
                limits: {cpu: 250m, memory: 128Mi}
