# A single member to look at the cluster from: kubectl exec -it serf -- sh
# Its label differs, so that the controller and the Service ignore it.
apiVersion: v1
kind: Pod
metadata:
  name: serf
  labels:
    name: serf-pod
spec:
  terminationGracePeriodSeconds: 30
  containers:
    - name: serf
      image: cserf:0.3.0
      imagePullPolicy: IfNotPresent
      ports:
        - name: serf-tcp
          protocol: TCP
          containerPort: 7946
        - name: serf-udp
          protocol: UDP
          containerPort: 7946
