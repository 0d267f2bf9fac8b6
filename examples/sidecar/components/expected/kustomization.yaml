# Scaling a workload to zero raises no alert. These settings list what must always run: each service with its minimum
# number of replicas, and each job.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: shop-serf-sidecar-settings
    literals:
      - SERF_AGENT_EXPECT_SERVICES={"web":2}
      - SERF_AGENT_EXPECT_JOBS=["scheduler"]
