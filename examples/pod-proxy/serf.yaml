# The client and the service must be in the same cluster. This object is not sent to Kubernetes.
apiVersion: cserf/v1
kind: SerfCluster
metadata:
  name: pod-proxy
