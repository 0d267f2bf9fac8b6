# Names the Secret with the key, so that the chart neither chooses nor generates one. It can have any name.
cserf-sidecar:
  extraEnv:
    - {name: SERF_AGENT_ENCRYPT_KEY, valueFrom: {secretKeyRef: {name: shop-serf-sidecar-key, key: SERF_AGENT_ENCRYPT_KEY}}}
