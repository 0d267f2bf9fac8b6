apiVersion: v2
name: serf
description: A Serf cluster as a Deployment, StatefulSet or DaemonSet
type: application
version: 0.18.0
appVersion: 0.18.0
kubeVersion: ">=1.27.0-0"
