"""A test cluster that emulates Kubernetes nodes in network namespaces.

cluster.py      ties it all together, with the controllers that create and replace pods
network.py      pod addresses on one bridge per node, and kube-proxy's rules for a Service
cluster_dns.py  the cluster's DNS: dnsmasq with an optional cache, or a server that injects faults
faulty_dns.py   that faulty server, as a separate program
api_service.py  the fake API server, in its own process (api_process.py)
flavors.py      the environment that each way of deploying gives a pod
pod.py          a pod: its agent, its log, and how the kubelet stops it
job.py          the key rotation pod
search.py       repeats simultaneous starts many times (make bed-search)

Every wait polls for a condition and has a timeout.
"""
