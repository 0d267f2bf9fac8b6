# Moves gossip to port 7947, for the base or overlays/daemonset. The patches bind and advertise the new port, change the
# container's two ports, and open the network policy.
#
# A running cluster needs both ports until the rolling update ends, so the policy keeps 7946 open, and
# SERF_AGENT_RETRY_JOIN lets the new pods find the old ones. Afterward, you can remove that variable.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment|DaemonSet, name: serf}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: SERF_AGENT_BIND, value: ":7947"}}
      - {op: replace, path: /spec/template/spec/containers/0/env/1/name, value: SERF_POD_IP}
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: SERF_AGENT_ADVERTISE, value: "[$(SERF_POD_IP)]:7947"}
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: SERF_AGENT_RETRY_JOIN, value: "$(SERF_MEMBERS_SERVICE):7947,$(SERF_MEMBERS_SERVICE):7946"}
      - {op: replace, path: /spec/template/spec/containers/0/ports/0/containerPort, value: 7947}
      - {op: replace, path: /spec/template/spec/containers/0/ports/1/containerPort, value: 7947}
  - target: {kind: NetworkPolicy, name: serf}
    patch: |
      - {op: add, path: /spec/ingress/0/ports/-, value: {protocol: TCP, port: 7947}}
      - {op: add, path: /spec/ingress/0/ports/-, value: {protocol: UDP, port: 7947}}
      - {op: add, path: /spec/egress/0/ports/-, value: {protocol: TCP, port: 7947}}
      - {op: add, path: /spec/egress/0/ports/-, value: {protocol: UDP, port: 7947}}
