{{ include "cserf-sidecar.services" . }}
