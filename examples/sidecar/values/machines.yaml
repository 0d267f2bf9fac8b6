# Joins the pods to a cluster from `serf setup`. First create the sidecar's Secret with the machines' key, and replace
# RELEASE with the name of your release. ../components/machines explains the settings, and has two more for the machines.
cserf-sidecar:
  settings:
    retry_join: ["serf-sidecar-RELEASE-members|serf-sidecar-RELEASE-join", 10.0.0.11]
    label_mode: accept
