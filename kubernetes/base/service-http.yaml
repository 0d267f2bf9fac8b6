# Read-only HTTP for clients: health, metrics and members, from any ready pod. RPC, which can change the cluster, is
# reachable only inside the pod.
apiVersion: v1
kind: Service
metadata:
  name: serf-http
  labels:
    app.kubernetes.io/component: http
spec:
  type: ClusterIP
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: serf
    app.kubernetes.io/component: member
  ports:
    - name: serf-http
      protocol: TCP
      port: 7374
      targetPort: serf-http
