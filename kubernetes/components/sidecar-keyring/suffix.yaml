# The end of the Secret's name. In older versions of kustomize, a replacement can only take its value from an object.
apiVersion: cserf/v1
kind: SerfKeyringSuffix
metadata:
  name: serf-sidecar-keyring
