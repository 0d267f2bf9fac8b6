# Takes the key from a Secret of yours instead of generating one, as you must with Argo CD or `helm template`.
cserf-sidecar:
  extraEnv:
    - {name: SERF_AGENT_ENCRYPT_KEY, valueFrom: {secretKeyRef: {name: shop-serf-sidecar-secrets, key: SERF_AGENT_ENCRYPT_KEY}}}
