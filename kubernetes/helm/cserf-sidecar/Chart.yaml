apiVersion: v2
name: cserf-sidecar
description: Named templates that add a Serf agent to your own workloads as a sidecar
type: library
version: 0.18.0
appVersion: 0.18.0
