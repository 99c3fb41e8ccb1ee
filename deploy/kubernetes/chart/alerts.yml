# Prometheus alerting rules for Kvorum. See docs/operate/monitoring.md.
#
# critical: requests fail, or the next failure causes an outage. warning: investigate today.
# The label "cluster" is optional; it separates clusters that share a Prometheus.
groups:
  - name: kvorum
    rules:
      # A node that is down has no kvorum_alarm series, only "up".
      - alert: KvorumNoLeader
        expr: >
          min by (cluster) (
            max by (cluster, instance) (kvorum_alarm{alarm!="no_space"})
            or on (cluster, instance) 1 - up{job="kvorum-node"}
          ) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader, so writes and linearizable reads fail. A majority of the nodes is probably down or partitioned.
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#no-leader

      # A pod that is deleted or unscheduled is not a scrape target: its "up" series ends instead
      # of becoming 0. A cluster counts as existing for a day after its last target disappears.
      - alert: KvorumNodesAbsent
        expr: >
          group by (cluster) (last_over_time(up{job=~"kvorum-(node|watch|etcd)"}[1d]))
          unless on (cluster) up{job="kvorum-node"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus has no scrape target for any node. All node pods are deleted or unscheduled, or service discovery fails.
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#scrape-targets-are-absent

      # Fan-outs and gateways are optional, so they are missed only if they existed within a day.
      - alert: KvorumServiceAbsent
        expr: >
          group by (cluster, job) (last_over_time(up{job=~"kvorum-(watch|etcd)"}[1d]))
          unless on (cluster, job) up{job=~"kvorum-(watch|etcd)"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Prometheus has no scrape target for {{ $labels.job }}. All its pods are deleted or unscheduled, or service discovery fails.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#scrape-targets-are-absent

      # Covers a single node without a scrape target. A node that runs reports itself as reachable.
      - alert: KvorumVoterUnreachable
        expr: max by (cluster, member) (kvorum_member_reachable{role="voter"}) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'No node can reach the voting member {{ $labels.member }}.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#a-member-is-down

      # The second condition needs no scrape of the standby, which may be cut off from Prometheus too.
      - alert: KvorumStandbyLost
        expr: >
          max by (cluster) (kvorum_standby_leader_silence_seconds > 30)
          or max by (cluster) (kvorum_member_reachable{role="standby"}) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The standby hears no leader, or no node reaches it. Clients are not affected, but it lacks all new writes.
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#the-standby-is-lost-or-behind

      # Heartbeats overtake the log, so a standby on a narrow link hears the leader and still falls behind.
      - alert: KvorumStandbyBehind
        expr: >
          (kvorum_revision and on (cluster, instance) kvorum_standby_leader_silence_seconds <= 30)
          < on (cluster) group_left max by (cluster) (kvorum_revision offset 2m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The standby {{ $labels.instance }} lacks writes that are two minutes old.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#the-standby-is-lost-or-behind

      - alert: KvorumMemberDown
        expr: up{job=~"kvorum-.+"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is down, or Prometheus cannot scrape it.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#a-member-is-down

      # Uses the view of the node that reaches the most voters. Clusters of one or two nodes
      # never tolerate a failure, so the alert also requires an unreachable voter.
      - alert: KvorumNoFailureLeft
        expr: >
          max by (cluster) (sum by (cluster, instance) (kvorum_member_reachable{role="voter"}))
          == floor(max by (cluster) (count by (cluster, instance) (kvorum_member_reachable{role="voter"})) / 2) + 1
          and on (cluster) min by (cluster) (kvorum_member_reachable{role="voter"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'One more node failure loses the quorum: only {{ $value }} voters are reachable.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#one-more-failure-stops-the-cluster

      - alert: KvorumNodeNotServing
        expr: kvorum_alarm{alarm!="no_space"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is not ready: requests fail with {{ $labels.alarm }}.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#a-node-does-not-serve

      - alert: KvorumNoSpace
        expr: kvorum_alarm{alarm="no_space"} == 1 unless on (cluster, instance) kvorum_standby_leader_silence_seconds
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Writes are rejected: the disk of {{ $labels.instance }} is nearly full, or its storage quota is exceeded.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#no-space

      - alert: KvorumDiskFills
        expr: kvorum_disk_free_bytes < 2 * kvorum_disk_min_free_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is low on disk space: {{ $value | humanize1024 }}B free. Writes will soon be rejected.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#no-space

      - alert: KvorumQuotaFills
        expr: kvorum_state_bytes / (kvorum_quota_bytes > 0) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its storage quota. Writes will soon be rejected.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#no-space

      - alert: KvorumPrefixQuotaFills
        expr: max by (cluster, prefix, source, resource) (kvorum_prefix_quota_used / kvorum_prefix_quota_limit) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The prefix {{ $labels.prefix }} uses {{ $value | humanizePercentage }} of its quota of {{ $labels.resource }}. Writes past it are rejected.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#a-prefix-is-at-its-quota

      - alert: KvorumLogSyncSlow
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(kvorum_log_write_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'High disk latency on {{ $labels.instance }}: the 99th percentile of Raft log writes is {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#the-disk-is-slow

      - alert: KvorumLeaderChanges
        expr: max by (cluster) (increase(kvorum_raft_leader_changes_total[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: 'The leader changed {{ $value | printf "%.0f" }} times in the last hour. Each election delays requests.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#leaders-change-often

      - alert: KvorumApplyBehind
        expr: kvorum_raft_apply_lag_entries > 10000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has an apply lag of {{ $value }} log entries, which delays its reads.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#a-node-is-behind

      # Second condition: there are watchers, but no replica publishes.
      - alert: KvorumWatchersWait
        expr: >
          max by (cluster) (kvorum_fanout_lag_revisions and kvorum_fanout_publishing == 1) > 10000
          or max by (cluster) (kvorum_fanout_publishing + kvorum_fanout_resting) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Watch events are delayed or not being delivered.
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#watchers-wait

      - alert: KvorumUserThrottled
        expr: sum by (cluster, user, limit) (rate(kvorum_user_throttled_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The user {{ $labels.user }} keeps exceeding its limit ({{ $labels.limit }}).'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#a-user-is-throttled

      # Requests that are refused for a limit of their user are subtracted.
      - alert: KvorumRequestsFail
        expr: >
          sum by (cluster, outcome) (rate(kvorum_requests_total{outcome=~"no_leader|timeout|internal|unavailable|overloaded"}[5m])
          or label_replace(-rate(kvorum_user_throttled_total{limit=~"leases|rate|write_rate"}[5m]), "outcome", "overloaded", "", ""))
          / on (cluster) group_left sum by (cluster) (rate(kvorum_requests_total[5m])) > 0.01
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of all requests fail with {{ $labels.outcome }}.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#requests-fail

      - alert: KvorumCertificateEnds
        expr: kvorum_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'A TLS certificate or CA of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#a-certificate-expires

      # Every node reports the findings about all programs. The delay is for rolling out a change.
      - alert: KvorumRulesNotEnforced
        expr: max by (cluster, program, setting) (kvorum_policy_findings) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'On {{ $labels.program }}, {{ $labels.setting }} differs from the rest of the cluster, is unsafe or is not in effect. Run kvorum status for the next step.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#rules-are-not-enforced

      # A node knows only the backups reported to it since it started, hence the range. The
      # second part spares a cluster that has been monitored for less than 26 hours.
      - alert: KvorumBackupTooOld
        expr: >
          time() - max by (cluster) (max_over_time(kvorum_backup_last_success_timestamp_seconds[26h])) > 26 * 3600
          and on (cluster) count_over_time(kvorum_backup_last_success_timestamp_seconds[1d] offset 26h)
        labels: {severity: warning}
        annotations:
          summary: No backup has completed in the last 26 hours.
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#the-last-backup-is-too-old

      # From kvorum snapshot save --follow --metrics-listen.
      - alert: KvorumBackupBaseFails
        expr: kvorum_backup_base_failures >= 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The continuous backup on {{ $labels.instance }} has failed {{ $value }} times in a row to save a base.'
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#new-bases-of-the-backup-fail

      # A writer that stalls exits, and may not start again. So this also fires for an hour after the last one is gone.
      - alert: KvorumBackupBehind
        expr: >
          max by (cluster) (kvorum_backup_lag_seconds > 60 + 2 * kvorum_backup_segment_interval_seconds)
          or max by (cluster) (max_over_time(kvorum_backup_lag_seconds[1h])) unless on (cluster) kvorum_backup_lag_seconds
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The continuous backup lacks the changes of the last minutes, or its writer is not running.
          runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#the-continuous-backup-is-behind
