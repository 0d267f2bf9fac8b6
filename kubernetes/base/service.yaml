# Headless Service for discovery. It includes unready pods, so that pods that start together find each other.
apiVersion: v1
kind: Service
metadata:
  name: serf-members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: serf
  # The target ports are named, so that patching containerPort is enough.
  ports:
    - name: serf-tcp
      protocol: TCP
      port: 7946
      targetPort: serf-tcp
    - name: serf-udp
      protocol: UDP
      port: 7946
      targetPort: serf-udp
