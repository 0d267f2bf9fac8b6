# A health check times out after one second, as a Kubernetes probe does by default. If your readiness probe has a longer
# timeoutSeconds, give the check the same timeout.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: shop}
      spec:
        template:
          metadata:
            annotations:
              cserf/services: '{"web": {"port": 8080, "check": {"url": "http://127.0.0.1:8080/ready", "timeout": "3s"}}}'
