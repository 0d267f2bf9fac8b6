# This service account can only read and patch the keyring Secret.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: serf-key-rotation
  labels:
    app.kubernetes.io/name: serf
    app.kubernetes.io/part-of: serf
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: serf-key-rotation
  labels:
    app.kubernetes.io/name: serf
    app.kubernetes.io/part-of: serf
rules:
  - apiGroups: [""]
    resources: ["secrets"]
    resourceNames: ["serf-keyring"]
    verbs: ["get", "patch"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: serf-key-rotation
  labels:
    app.kubernetes.io/name: serf
    app.kubernetes.io/part-of: serf
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: serf-key-rotation
subjects:
  - kind: ServiceAccount
    name: serf-key-rotation
