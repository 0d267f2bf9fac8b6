# The base with four replicas and a setting of your own. Applying a change triggers a rolling update.
resources:
  - ../../../kubernetes/base
replicas:
  - name: serf
    count: 4
configMapGenerator:
  # Keep SERF_AGENT_HTTP_ADDR, which the probes depend on. If you change SERF_AGENT_LEAVE_TIMEOUT, set the pod's
  # terminationGracePeriodSeconds to the new timeout plus 75 s.
  - name: serf-settings
    behavior: merge
    literals:
      - SERF_AGENT_LOG_LEVEL=debug
