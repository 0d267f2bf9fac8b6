apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 2
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels:
        app: shop
        {{- toYaml .Values.podLabels | nindent 8 }}
    spec:
      initContainers:
        {{- toYaml .Values.extraInitContainers | nindent 8 }}
      containers:
        {{- toYaml .Values.containers | nindent 8 }}
      {{- with .Values.extraVolumes }}
      volumes:
        {{- toYaml . | nindent 8 }}
      {{- end }}
