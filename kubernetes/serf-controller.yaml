# One member. `kubectl scale rc serf --replicas=5` starts four more.
apiVersion: v1
kind: ReplicationController
metadata:
  name: serf
  labels:
    name: serf
spec:
  replicas: 1
  selector:
    name: serf
  template:
    metadata:
      labels:
        name: serf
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
