# Scaling a workload to zero raises no alert. These settings list what must always run: each service with its minimum
# number of replicas, and each job.
cserf-sidecar:
  settings: {expect_services: {web: 2}, expect_jobs: [scheduler]}
