# A CronJob that rotates the key in the Secret serf-keyring and on all members once a month.
# See docs/encryption.md.
#
# The Job can read and patch only this Secret, and concurrent Jobs are safe. Its pod joins the cluster without the members'
# services and tags.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - account.yaml
  - cronjob.yaml
  - networkpolicy.yaml
images:
  - name: cserf
    newTag: 0.18.0
