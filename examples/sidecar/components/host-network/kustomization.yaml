# For a pod with hostNetwork. A node can run only one such pod, because the agent takes the node's ports. The PodMonitor
# cannot reach its metrics, which are on the node's loopback address.
#
# With the library chart, put the variable into cserf-sidecar.extraEnv.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: {name: shop}
      spec:
        template:
          spec:
            # The agents find each other through the cluster's DNS.
            dnsPolicy: ClusterFirstWithHostNet
            initContainers:
              - name: serf
                # The application's UID, unless it is 0 or 7946. Make sure that no account on the node has this UID.
                env: [{name: SERF_AGENT_RPC_USERS, value: "10001"}]
