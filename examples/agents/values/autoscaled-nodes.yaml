# For a DaemonSet on autoscaled or spot nodes. A drain does not evict a DaemonSet's pod, so a removed node can end up as
# a failed member, which by default is reaped only after 24 hours. With this timeout, it is reaped before the alert
# SerfMembersFailed fires, so rely on Kubernetes to report a lost node.
settings: {reconnect_timeout: 5m}
