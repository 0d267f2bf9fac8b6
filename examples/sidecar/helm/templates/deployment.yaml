apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels:
        app: shop
        {{- include "cserf-sidecar.labels" . | nindent 8 }}
      annotations:
        cserf/services: web=http://127.0.0.1:8080/ready
    spec:
      initContainers:
        {{- include "cserf-sidecar.container" . | nindent 8 }}
      containers:
        - {name: shop, image: shop}
