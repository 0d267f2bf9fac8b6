apiVersion: v2
name: serf
description: A cluster of Serf members as pods
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.27.0-0"
