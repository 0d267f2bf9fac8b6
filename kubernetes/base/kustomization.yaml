# A Serf cluster as a Deployment. The overlays build on it. docs/kubernetes.md is the manual.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - serviceaccount.yaml
  - service.yaml
  - service-join.yaml
  - service-http.yaml
  - deployment.yaml
  - poddisruptionbudget.yaml
  - networkpolicy.yaml
configurations:
  - names.yaml
labels:
  - pairs:
      app.kubernetes.io/name: serf
      app.kubernetes.io/part-of: serf
    includeSelectors: false
    includeTemplates: true
# A change here triggers a rolling update, because the ConfigMap's name includes a hash of its content.
configMapGenerator:
  - name: serf-settings
    literals:
      # The Services for discovery. names.yaml keeps these two in step with a namePrefix or nameSuffix.
      - SERF_MEMBERS_SERVICE=serf-members
      - SERF_JOIN_SERVICE=serf-join
      # For containers that do not derive it from those two names.
      - SERF_DISCOVERY_ADDRESS=serf-members|serf-join
      # Seed nodes listed here replace SERF_DISCOVERY_ADDRESS.
      - SERF_AGENT_RETRY_JOIN=
      - SERF_AGENT_RETRY_INTERVAL=30s
      # If you change it, set terminationGracePeriodSeconds to the same time plus 75 s.
      - SERF_AGENT_LEAVE_TIMEOUT=15s
      # The agent does not start without the Secret serf-keyring, unless you change this to `disabled`.
      - SERF_AGENT_ENCRYPTION=required
      # Health, metrics and members over HTTP. The network policy limits who can reach the port.
      - SERF_AGENT_HTTP_ADDR=:7374
      # Address for `serf health` in the pod.
      - SERF_HTTP_ADDR=:7374
      # Pod names are not reused, so failed and departed members are reaped early.
      - SERF_AGENT_RECONNECT_TIMEOUT=15m
      - SERF_AGENT_TOMBSTONE_TIMEOUT=1h
images:
  - name: cserf
    newTag: 0.18.0
