apiVersion: apps/v1
kind: Deployment
metadata:
  name: webapp
  labels:
    cserf/sidecar: "true"
spec:
  replicas: 3
  selector:
    matchLabels:
      app: webapp
  template:
    metadata:
      labels:
        app: webapp
      annotations:
        cserf/services: web=http://127.0.0.1:8080/ready
    spec:
      # The default. See "Readiness and termination" in docs/sidecar.md.
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: webapp
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: webapp
          image: cserf-webapp:tutorial
          imagePullPolicy: IfNotPresent
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 2
          lifecycle:
            # Requests keep arriving until the Service has dropped this pod, and the scheduler has to keep running
            # until its successor is ready, which takes two seconds. This action needs Kubernetes 1.30, and no shell.
            preStop:
              sleep: {seconds: 5}
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          resources:
            requests: {cpu: 10m, memory: 96Mi}
            limits: {cpu: 250m, memory: 256Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: webapp
spec:
  selector:
    app: webapp
  ports:
    - {name: http, port: 80, targetPort: http}
