# Joins the release `serf` to a cluster from `serf setup`. With kustomize, set SERF_AGENT_RETRY_JOIN and
# SERF_AGENT_LABEL_MODE instead. An agent that you start by hand can also join unchanged pods, with their keyring and
# their label, NAMESPACE/serf.

# A DaemonSet uses the nodes' addresses. With any other kind, the machines must reach the pods' addresses, and the
# network policy must admit the machines.
kind: DaemonSet
# Create this Secret from a machine's /var/lib/serf/keyring.json.
encryption: {keyringSecret: serf-keyring}
settings:
  # The pods' own two Services, where | selects the first name that resolves, and one of the machines.
  retry_join: ["serf-members|serf-join", 10.0.0.11]
  # The pods gossip without their cluster label, as the machines do.
  label_mode: accept
