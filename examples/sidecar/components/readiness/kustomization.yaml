# Stops a rollout at its first pod if that pod cannot join, as with a wrong key. To resume, correct the key in its Secret
# and delete the unready pod.
#
# The application's traffic then depends on gossip: no new pod becomes ready while DNS is down or gossip is blocked.
# Two new pods would join each other and become ready, so the rollout starts one at a time. For the same reason, the
# probe does not help if several workloads of the cluster roll out together.
#
# With the library chart, put the probe under cserf-sidecar.container.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: shop}
      spec:
        strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
        template:
          spec:
            initContainers:
              - name: serf
                readinessProbe: {exec: {command: [/app/serf, health]}, periodSeconds: 5, timeoutSeconds: 5}
