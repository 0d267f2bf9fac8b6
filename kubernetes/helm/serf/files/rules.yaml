groups:
  - name: serf
    rules:
      # Agents are scraped at different moments, so during a rollout their latest samples never agree. This compares
      # each agent's best view in the last two minutes with the agents that were running throughout.
      # It counts pods rather than targets, because a dual-stack pod has two targets.
      - alert: SerfClusterSplit
        expr: >-
          min by (namespace, job) (max_over_time(serf_members{status="alive"}[2m]) and serf_members offset 2m)
          < count by (namespace, job) (count by (namespace, job, pod) (serf_build_info and serf_build_info offset 2m)
          unless on (namespace, job, pod) max by (namespace, job, pod) (min_over_time(up[2m])) == 0)
        for: 8m
        labels:
          severity: critical
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.job }} sees {{ $value }} alive, fewer than are running.
          description: >-
            The cluster is partitioned, or a member is unreachable. Compare `serf members` in
            several pods, and check network policies, cluster labels and keys.
      # For the same reason, views are compared only once they have stopped changing, or have differed for an hour.
      - alert: SerfViewsDiffer
        expr: >-
          max by (namespace, job) (serf_members{status="alive"})
          - min by (namespace, job) (serf_members{status="alive"}) > 0
          unless (count_over_time((stddev by (namespace, job) (serf_members{status="alive"}) > 0)[1h:1m]) < 60
          and on (namespace, job) changes(serf_members{status="alive"}[2m]) > 0)
        for: 8m
        labels:
          severity: warning
        annotations:
          summary: Members of {{ $labels.namespace }}/{{ $labels.job }} disagree on the number of live members.
          description: Views normally converge within two minutes. Some members are not receiving gossip.
      # Silent once the cluster is back to the size it had before the failure, because the pods have been replaced.
      # Only a new failure starts it again, and a later scale-down does not. A failure is new if it came after an agent
      # last saw that size, and within five minutes. Each agent's two counts are compared, because scrapes are staggered.
      # The long window covers the longest default reconnect_timeout, which is 24 hours.
      - alert: SerfMembersFailed
        expr: >-
          max by (namespace, job) (serf_members{status="failed"}) > 0
          unless max by (namespace, job) (serf_members{status="alive"}) >= last_over_time((
          max by (namespace, job) (serf_members{status="alive"})
          and max by (namespace, job) (serf_members{status="failed"}) == 0)[25h:1m])
          unless (max by (namespace, job) (serf_members{status="failed"})
          <= (last_over_time((max by (namespace, job) (serf_members{status="failed"} and ignoring (status)
          serf_members{status="alive"} >= on (namespace, job) group_left last_over_time((
          max by (namespace, job) (serf_members{status="alive"})
          and max by (namespace, job) (serf_members{status="failed"}) == 0)[25h:1m])))[5m:15s])
          or max by (namespace, job) (serf_members{status="failed"} offset 5m))
          unless on (namespace, job) ALERTS{alertname="SerfMembersFailed"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} members of {{ $labels.namespace }}/{{ $labels.job }} have failed and were not replaced."
          description: >-
            They were killed before they could leave, or are unreachable. `serf members -status=failed`
            lists them, and `serf force-leave` removes one that will not return. If members fail and are
            replaced every few hours, set reconnect_timeout_tag so that they are reaped sooner.
      # serf_member_flaps_total counts all members together, so a single partition would look like many flaps.
      - alert: SerfMembersFlap
        expr: max by (namespace, job) (serf_findings{kind="flapping"}) > 0
        labels:
          severity: warning
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.job }} has failed and rejoined several times.
          description: "`serf status -all` names it. Look for crashes, a shortage of CPU, or an unreliable network."
      - alert: SerfMemberSlow
        expr: max by (namespace, job, pod) (serf_memberlist_health_score) > 2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} has a degraded health score of {{ $value }}."
          description: Look for CPU throttling, or for packet loss on its node.
      - alert: SerfQueueDeep
        expr: max by (namespace, job, pod, queue) (serf_queue_depth) > 1024
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} messages wait in the {{ $labels.queue }} queue of {{ $labels.namespace }}/{{ $labels.pod }}."
          description: Messages are queued faster than they are sent. At max_queue_depth, the oldest are dropped.
      # An agent that gets the address of another cluster's failed member is contacted until that member is reaped,
      # which takes 15 minutes with the Kubernetes manifests. The wait is longer than that plus the window.
      - alert: SerfStrangers
        expr: max by (namespace, job, pod) (increase(serf_labels_refused_total[5m])) > 0
        for: 25m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} is rejecting gossip from another cluster."
          description: >-
            Members of two clusters know each other's addresses, or a label was changed without the
            steps accept, send and strict.
      - alert: SerfPlaintextAccepted
        expr: >-
            max by (namespace, job, pod) (increase(serf_plaintext_accepted_total[15m])) > 0
            and max by (namespace, job, pod) (serf_encrypted) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} has a key but is accepting unencrypted gossip."
          description: The rollout of encryption is incomplete; see SERF_AGENT_ENCRYPT_VERIFY_INCOMING.
      - alert: SerfFileUnsaved
        expr: max by (namespace, job, pod, file) (serf_unsaved) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} can't write its {{ $labels.file }} file."
          description: A restart would lose the latest changes. /health/ready and the log give the reason.
      # The agent has already allowed for the time that a kubelet takes to update the file.
      - alert: SerfKeyringSourceStale
        expr: max by (namespace, job) (serf_findings{kind="stale-keyring-source"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: New members of {{ $labels.namespace }}/{{ $labels.job }} would start with the wrong keys, and could not join.
          description: >-
            If a member is cut off because it missed a rotation, restart it. Otherwise write the keys from
            `serf keys -list` to keyring_source or its Secret, before any member restarts.
            If a tool manages the Secret, change it at its source. `serf status -all` has the details.
      # Every kind of finding, except those of planned work and those that have an alert of their own.
      # In a rollout, one instance after another fails its checks while it starts. The wait for these findings therefore
      # starts over whenever an instance recovers, unless another one was already failing 15 minutes ago.
      # A flapping check looks the same, so this applies only in a finding's first hour.
      - alert: SerfFinding
        expr: >-
          max by (namespace, job, kind) (serf_findings{kind!~"maintenance|versions-mixed",
          kind!~"cut-off|failed|failed-together|flapping|queue-long|label-differs|plaintext-accepted|file-unsaved",
          kind!~"proxy-failing|proxy-blocked|proxy-empty|proxy-stale|certificate-expired|stale-keyring-source",
          kind!~"service-down|job-failing|cron-failed|events-missed|events-dropped|handler-interrupted"}) > 0
          unless on (namespace, job, kind) (count_over_time((
          max by (namespace, job, kind) (serf_findings{kind=~"check-failing|service-failing"}) > 0)[1h:1m]) < 60
          and on (namespace, job) (serf_findings{kind="check-failing"} offset 2m > 0 unless serf_findings > 0)
          unless on (namespace, job) (serf_findings{kind="check-failing"} offset 15m > 0 and serf_findings > 0))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: An agent of {{ $labels.namespace }}/{{ $labels.job }} reports a problem of the kind {{ $labels.kind }}.
          description: "`serf status -all` says what is wrong, where, and how to correct it."
      # Instances in maintenance are not counted. If the target has a label `service` too, as with a ServiceMonitor,
      # Prometheus renames the agent's to exported_service.
      # After its own restart, Prometheus keeps the last samples of an agent that is down for five minutes.
      - alert: SerfServiceDown
        expr: >-
          max by (namespace, job, service) (label_replace(
          serf_service_healthy_instances and serf_service_instances > 0 unless on (namespace, job, instance) up == 0,
          "service", "$1", "exported_service", "(.+)")) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Service {{ $labels.service }} of {{ $labels.namespace }}/{{ $labels.job }} has no healthy instance.
          description: Its instances fail their checks, or their members are gone. `serf status -all` says which.
      # A new machine is outdated until its catch-up has begun.
      # No instance counts as outdated while the current ones are failing, so under overload the
      # count keeps dropping to zero. From the second such drop on, the rule bridges the gaps.
      - alert: SerfInstanceOutdated
        expr: >-
          max by (namespace, job, service) (label_replace(
          serf_service_outdated_instances > 0
          or (max_over_time(serf_service_outdated_instances[3m])
          and resets((serf_service_outdated_instances > bool 0)[10m:15s]) > 1),
          "service", "$1", "exported_service", "(.+)")) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An instance of {{ $labels.service }} in {{ $labels.namespace }}/{{ $labels.job }} has missed a deploy.
          description: Run `serf deploy -catch-up {{ $labels.service }}`. `serf status` names the instance.
      - alert: SerfProxyFailing
        expr: max by (namespace, job, kind) (serf_findings{kind=~"proxy-failing|proxy-blocked|proxy-empty|proxy-stale|certificate-expired"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: A proxy of {{ $labels.namespace }}/{{ $labels.job }} has a problem that visitors may see ({{ $labels.kind }}).
          description: "`serf status -all` names the proxy, and the instance or the certificate."
      # The gauge drops for a few seconds at each retry of the job. The window holds two samples even at one scrape a minute.
      - alert: SerfJobFailing
        expr: max by (namespace, job, name) (max_over_time(serf_job_failing[2m])) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: Job {{ $labels.name }} of {{ $labels.namespace }}/{{ $labels.job }} keeps failing.
          description: >-
            `serf status -all` says on which members. The reason is in the output of their `serf run`,
            or in the agent's log if an application runs the job over HTTP.
      # A job that runs every minute gets a second try.
      - alert: SerfCronJobFailed
        expr: max by (namespace, job, name) (serf_cron_job_failed) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Cron job {{ $labels.name }} of {{ $labels.namespace }}/{{ $labels.job }} has failed or is overdue.
          description: "`serf status` names the member that has its output. The alert ends when a run succeeds, or with `serf run -forget`."
      - alert: SerfEventsMissed
        expr: max by (namespace, job, kind) (serf_findings{kind=~"events-missed|events-dropped|handler-interrupted"}) > 0
        labels:
          severity: warning
        annotations:
          summary: A member of {{ $labels.namespace }}/{{ $labels.job }} has lost user events ({{ $labels.kind }}).
          description: "`serf status -all` names it. Send the events again, or repeat their work on that member."
      # A cluster is a scrape job that has had an agent, or that is named serf. One without targets has been removed or
      # scaled to zero, which is not an outage.
      - alert: SerfAgentsDown
        expr: >-
          group by (namespace, job) (up{job="serf"} or up and on (namespace, job) last_over_time(serf_build_info[1d]))
          unless group by (namespace, job) (serf_build_info)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No agent of {{ $labels.namespace }}/{{ $labels.job }} is up.
          description: The agents are down, or Prometheus cannot reach them. No other alert of this cluster can fire.
      # The outages of a crash loop are too brief for the other alerts, and can fall between two scrapes. This takes two
      # in every five minutes; the threshold is 1.5 because increase() extrapolates.
      - alert: SerfCheckFlapping
        expr: >-
          max by (namespace, job, pod, service, check) (label_replace(
          increase(serf_check_outages_total[5m]), "service", "$1", "exported_service", "(.+)")) > 1.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A health check on {{ $labels.pod }} keeps failing and recovering.
          description: Its service may be in a crash loop. `serf history` shows each outage, and the agent's log the reason.
