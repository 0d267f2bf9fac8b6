# Alerts that are not right for every cluster, and are therefore not among the bundled rules.
groups:
  - name: serf-optional
    rules:
      # The bundled rules let you remove a cluster. Use this one for a cluster that must always exist.
      - alert: SerfClusterMissing
        expr: absent(up{job="serf"})
        for: 5m
        labels: {severity: critical}
      # The bundled rules never alert on maintenance, even if you forget to end it.
      - alert: SerfMaintenanceForgotten
        expr: min_over_time(serf_maintenance[5m]) == 1
        for: 4h
        labels: {severity: warning}
