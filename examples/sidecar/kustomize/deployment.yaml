apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  labels:
    cserf/sidecar: "true"
spec:
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels:
        app: shop
      annotations:
        cserf/services: web=http://127.0.0.1:8080/ready
    spec:
      containers:
        - {name: shop, image: shop}
