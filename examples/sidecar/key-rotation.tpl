          # For the library chart, append these lines to your copy of ../sidecar-key-rotation.yaml.
          initContainers:
            {{- include "cserf-sidecar.container" . | nindent 12 }}
        metadata:
          labels:
            {{- include "cserf-sidecar.labels" . | nindent 12 }}
