"""A Kubernetes cluster on this machine: Kubernetes's own programs, in namespaces that the test makes.

cluster.py         starts and ends all of it; one host each for the control plane and the nodes
control-plane      what runs on the first
node               what runs on each of the others
configuration.py   the files that these programs read
control_groups.py  the nodes' control groups
images.py          the container images, as the nodes import them
namespace.py       a namespace with members, as seen through kubectl
pod_logs.py        keeps the logs of pods that are deleted
policies.py        enforces a namespace's NetworkPolicies

A host is a process namespace with file systems in memory, so whatever a test leaves ends with it.
"""
