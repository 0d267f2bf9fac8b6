# Joins the pods to a cluster from `serf setup`. The pods need the key that `sudo serf keys -list` shows on a machine.
#
# So that the machines reap departed pods as quickly as the sidecars do, put these settings into their
# /etc/serf/local.json, and restart their agents:
#
#     {"reconnect_timeout": "15m", "tombstone_timeout": "1h"}
#
# To join the pods of another namespace instead, use this component on both sides, and replace the machine's address with
# the other side's Service, such as shop-serf-sidecar-members.NAMESPACE.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: shop-serf-sidecar-settings
    literals:
      # The pods' own two Services, where | selects the first name that resolves, and one of the machines.
      - SERF_AGENT_RETRY_JOIN=shop-serf-sidecar-members|shop-serf-sidecar-join,10.0.0.11
      # The pods gossip without their cluster label, as the machines do.
      - SERF_AGENT_LABEL_MODE=accept
