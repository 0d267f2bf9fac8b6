# A single member for inspecting the cluster: kubectl exec -it serf -- sh
# It has a different label, so that the controller and the Service ignore it.
apiVersion: v1
kind: Pod
metadata:
  name: serf
  labels:
    name: serf-pod
spec:
  terminationGracePeriodSeconds: 90
  containers:
    - name: serf
      image: cserf:0.18.0
      imagePullPolicy: IfNotPresent
      ports:
        - name: serf-tcp
          protocol: TCP
          containerPort: 7946
        - name: serf-udp
          protocol: UDP
          containerPort: 7946
