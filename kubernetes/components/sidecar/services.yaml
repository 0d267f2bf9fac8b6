# Headless Service for discovery. It includes unready pods, so that pods that start together find each other.
apiVersion: v1
kind: Service
metadata:
  name: serf-sidecar-members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ipFamilyPolicy: PreferDualStack
  selector:
    cserf/cluster: sidecar
  ports:
    - name: serf-tcp
      port: 7946
---
# Fallback for discovery while DNS has cached an empty answer for the headless Service.
apiVersion: v1
kind: Service
metadata:
  name: serf-sidecar-join
spec:
  publishNotReadyAddresses: true
  ipFamilyPolicy: PreferDualStack
  selector:
    cserf/cluster: sidecar
  ports:
    - name: serf-tcp
      port: 7946
