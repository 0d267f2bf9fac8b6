{{- include "serf.fillValues" . -}}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "serf.accountName" . }}
  labels:
    {{- include "serf.labels" . | nindent 4 }}
  {{- include "serf.annotations" (list $ .Values.serviceAccount.annotations 2) }}
automountServiceAccountToken: false
{{- end }}
