# The service. Each replica answers with the name of its pod.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels:
    cserf/sidecar: "true"
spec:
  replicas: 6
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
      annotations:
        cserf/services: web=http://127.0.0.1:8080/
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: web
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: web
          image: cserf:0.18.0 # only for its busybox
          command:
            - /bin/sh
            - -c
            # After SIGTERM, it keeps serving while the proxies and the Service drop this pod. It then stops
            # listening, and lets its last requests finish.
            - trap 'sleep 10; kill $!; sleep 2; exit' TERM; hostname >/tmp/index.html; busybox httpd -f -p 8080 -h /tmp & wait
          readinessProbe:
            httpGet: {path: /, port: 8080}
            periodSeconds: 2
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          resources:
            requests: {cpu: 50m, memory: 16Mi}
            limits: {memory: 64Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector:
    app: web
  ports:
    - {name: http, port: 8080}
