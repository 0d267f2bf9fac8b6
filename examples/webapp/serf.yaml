# Names the application's cluster for the sidecar component. This object is not sent to Kubernetes.
apiVersion: cserf/v1
kind: SerfCluster
metadata:
  name: webapp
