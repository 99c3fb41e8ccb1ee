rule_files: [../../deploy/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'kvorum_revision{cluster="well", instance="a"}', values: 100+100x20}
      - {series: 'kvorum_member_reachable{cluster="well", instance="a", role="standby", member="far"}', values: 1x20}
      - {series: 'kvorum_revision{cluster="well", instance="far"}', values: 90+100x20}
      - {series: 'kvorum_standby_leader_silence_seconds{cluster="well", instance="far"}', values: 0x20}
      - {series: 'kvorum_revision{cluster="narrow link", instance="a"}', values: 100+100x20}
      - {series: 'kvorum_member_reachable{cluster="narrow link", instance="a", role="standby", member="far"}', values: 1x20}
      - {series: 'kvorum_revision{cluster="narrow link", instance="far"}', values: 0+10x20}
      - {series: 'kvorum_standby_leader_silence_seconds{cluster="narrow link", instance="far"}', values: 0x20}
      - {series: 'kvorum_revision{cluster="cut off", instance="a"}', values: 100+100x20}
      - {series: 'kvorum_member_reachable{cluster="cut off", instance="a", role="standby", member="far"}', values: 0x20}
      - {series: 'kvorum_revision{cluster="cut off", instance="far"}', values: 0x20}
      - {series: 'kvorum_standby_leader_silence_seconds{cluster="cut off", instance="far"}', values: 0+60x20}
      - {series: 'kvorum_revision{cluster="not scraped", instance="a"}', values: 100+100x20}
      - {series: 'kvorum_member_reachable{cluster="not scraped", instance="a", role="standby", member="far"}', values: 0x20}
      - {series: 'kvorum_alarm{cluster="well", instance="far", alarm="no_space"}', values: 1x20}
    alert_rule_test:
      - alertname: KvorumStandbyLost
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: cut off}
            exp_annotations: &lost
              summary: The standby hears no leader, or no node reaches it. Clients are not affected, but it lacks all new writes.
              runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#the-standby-is-lost-or-behind
          - exp_labels: {severity: warning, cluster: not scraped}
            exp_annotations: *lost
      - alertname: KvorumStandbyBehind
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: narrow link, instance: far}
            exp_annotations:
              summary: The standby far lacks writes that are two minutes old.
              runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#the-standby-is-lost-or-behind
      # A lost standby is not a lost voter, and its full disk rejects no writes.
      - {alertname: KvorumVoterUnreachable, eval_time: 15m}
      - {alertname: KvorumNoSpace, eval_time: 15m}
