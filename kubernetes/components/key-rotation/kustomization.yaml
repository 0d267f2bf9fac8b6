# A job that replaces the key in the Secret serf-keyring and on all members, once a month. It needs the component
# `encrypted`. docs/kubernetes.md explains it, and how to start it by hand.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - account.yaml
  - cronjob.yaml
  - networkpolicy.yaml
images:
  - name: cserf
    newTag: 0.3.0
