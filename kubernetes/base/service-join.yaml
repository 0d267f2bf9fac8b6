# Fallback for discovery. DNS can cache an empty answer for serf-members for 30 s, whereas this name always resolves.
apiVersion: v1
kind: Service
metadata:
  name: serf-join
spec:
  type: ClusterIP
  publishNotReadyAddresses: true
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: serf
    app.kubernetes.io/component: member
  ports:
    - name: serf-tcp
      protocol: TCP
      port: 7946
      targetPort: serf-tcp
