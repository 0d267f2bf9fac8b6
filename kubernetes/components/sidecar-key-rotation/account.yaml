# This service account can only read and patch the two Secrets that can hold the sidecar's key.
apiVersion: v1
kind: ServiceAccount
metadata: {name: sidecar-key-rotation}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sidecar-key-rotation}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [serf-sidecar-key, serf-sidecar-secrets], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sidecar-key-rotation}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: sidecar-key-rotation}
subjects:
  - {kind: ServiceAccount, name: sidecar-key-rotation}
