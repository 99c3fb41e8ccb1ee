# For promtool test rules: one cluster for each thing that can be wrong, and the alerts that
# it gets in the end.
rule_files: [../../deploy/monitoring/alerts.yml]

tests:
  - interval: 1m
    input_series:
      # Nothing is wrong: five nodes, a cluster of one, and a fan-out that rests.
      - {series: 'kvorum_member_reachable{cluster="well", instance="a", role="voter", member="a"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="well", instance="a", role="voter", member="b"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="well", instance="a", role="voter", member="c"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="well", instance="a", role="voter", member="d"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="well", instance="a", role="voter", member="e"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="single", instance="a", role="voter", member="a"}', values: 1x90}
      - {series: 'kvorum_alarm{cluster="well", instance="a", alarm="no_leader"}', values: 0x90}
      - {series: 'kvorum_alarm{cluster="well", instance="a", alarm="no_space"}', values: 0x90}
      - {series: 'up{cluster="well", instance="a", job="kvorum-node"}', values: 1x90}
      - {series: 'kvorum_disk_free_bytes{cluster="well", instance="a"}', values: 3000x90}
      - {series: 'kvorum_disk_min_free_bytes{cluster="well", instance="a"}', values: 1000x90}
      - {series: 'kvorum_state_bytes{cluster="well", instance="a"}', values: 800x90}
      - {series: 'kvorum_state_bytes{cluster="well", instance="b"}', values: 800x90}
      - {series: 'kvorum_quota_bytes{cluster="well", instance="a"}', values: 0x90}
      - {series: 'kvorum_quota_bytes{cluster="well", instance="b"}', values: 1000x90}
      - {series: 'kvorum_prefix_quota_used{cluster="well", instance="a", prefix="/a/", source="quota", resource="keys"}', values: 80x90}
      - {series: 'kvorum_prefix_quota_limit{cluster="well", instance="a", prefix="/a/", source="quota", resource="keys"}', values: 100x90}
      - {series: 'kvorum_log_write_duration_seconds_bucket{cluster="well", instance="a", le="0.01"}', values: 0+100x90}
      - {series: 'kvorum_log_write_duration_seconds_bucket{cluster="well", instance="a", le="+Inf"}', values: 0+100x90}
      - {series: 'kvorum_raft_leader_changes_total{cluster="well", instance="a"}', values: 1x40 2x50}
      - {series: 'kvorum_raft_apply_lag_entries{cluster="well", instance="a"}', values: 100x90}
      - {series: 'kvorum_requests_total{cluster="well", instance="a", outcome="ok"}', values: 0+1000x90}
      - {series: 'kvorum_requests_total{cluster="well", instance="a", outcome="timeout"}', values: 0+1x90}
      - {series: 'kvorum_requests_total{cluster="well", instance="a", outcome="bad_request"}', values: 0+1000x90}
      - {series: 'kvorum_fanout_publishing{cluster="well", instance="w"}', values: 0x90}
      - {series: 'kvorum_fanout_resting{cluster="well", instance="w"}', values: 1x90}
      - {series: 'kvorum_fanout_lag_revisions{cluster="well", instance="w"}', values: 20000x90}
      - {series: 'kvorum_certificate_expiry_timestamp_seconds{cluster="well", instance="a"}', values: 9999999x90}

      # Two of three nodes are down, and the third says that there is no leader.
      - {series: 'up{cluster="no majority", instance="a", job="kvorum-node"}', values: 1x90}
      - {series: 'up{cluster="no majority", instance="b", job="kvorum-node"}', values: 0x90}
      - {series: 'up{cluster="no majority", instance="c", job="kvorum-node"}', values: 0x90}
      - {series: 'kvorum_alarm{cluster="no majority", instance="a", alarm="no_leader"}', values: 1x90}
      - {series: 'kvorum_alarm{cluster="no majority", instance="a", alarm="corrupt"}', values: 0x90}
      # All are down, so that there is nothing but "up".
      - {series: 'up{cluster="off", instance="a", job="kvorum-node"}', values: 0x90}
      # One of three is cut off. It reaches only itself.
      - {series: 'kvorum_member_reachable{cluster="two left", instance="a", role="voter", member="a"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="two left", instance="a", role="voter", member="b"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="two left", instance="a", role="voter", member="c"}', values: 0x90}
      - {series: 'kvorum_member_reachable{cluster="two left", instance="a", role="learner", member="d"}', values: 0x90}
      - {series: 'kvorum_member_reachable{cluster="two left", instance="c", role="voter", member="a"}', values: 0x90}
      - {series: 'kvorum_member_reachable{cluster="two left", instance="c", role="voter", member="b"}', values: 0x90}
      - {series: 'kvorum_member_reachable{cluster="two left", instance="c", role="voter", member="c"}', values: 1x90}
      - {series: 'kvorum_alarm{cluster="two left", instance="a", alarm="no_leader"}', values: 0x90}
      - {series: 'kvorum_alarm{cluster="two left", instance="c", alarm="no_leader"}', values: 1x90}
      - {series: 'kvorum_alarm{cluster="full", instance="a", alarm="no_space"}', values: 1x90}
      - {series: 'kvorum_disk_free_bytes{cluster="filling", instance="a"}', values: 1900x90}
      - {series: 'kvorum_disk_min_free_bytes{cluster="filling", instance="a"}', values: 1000x90}
      - {series: 'kvorum_state_bytes{cluster="near its quota", instance="a"}', values: 950x90}
      - {series: 'kvorum_quota_bytes{cluster="near its quota", instance="a"}', values: 1000x90}
      # Two nodes report the same quota.
      - {series: 'kvorum_prefix_quota_used{cluster="full prefix", instance="a", prefix="/a/", source="quota", resource="keys"}', values: 95x90}
      - {series: 'kvorum_prefix_quota_limit{cluster="full prefix", instance="a", prefix="/a/", source="quota", resource="keys"}', values: 100x90}
      - {series: 'kvorum_prefix_quota_used{cluster="full prefix", instance="b", prefix="/a/", source="quota", resource="keys"}', values: 95x90}
      - {series: 'kvorum_prefix_quota_limit{cluster="full prefix", instance="b", prefix="/a/", source="quota", resource="keys"}', values: 100x90}
      # Of a hundred writes, two take more than 250 ms.
      - {series: 'kvorum_log_write_duration_seconds_bucket{cluster="slow", instance="a", le="0.01"}', values: 0+98x90}
      - {series: 'kvorum_log_write_duration_seconds_bucket{cluster="slow", instance="a", le="0.25"}', values: 0+98x90}
      - {series: 'kvorum_log_write_duration_seconds_bucket{cluster="slow", instance="a", le="0.5"}', values: 0+100x90}
      - {series: 'kvorum_log_write_duration_seconds_bucket{cluster="slow", instance="a", le="+Inf"}', values: 0+100x90}
      - {series: 'kvorum_raft_leader_changes_total{cluster="restless", instance="a"}', values: 1x40 2+1x50}
      - {series: 'kvorum_raft_apply_lag_entries{cluster="behind", instance="a"}', values: 20000x90}
      - {series: 'kvorum_fanout_publishing{cluster="late events", instance="w"}', values: 1x90}
      - {series: 'kvorum_fanout_resting{cluster="late events", instance="w"}', values: 0x90}
      - {series: 'kvorum_fanout_lag_revisions{cluster="late events", instance="w"}', values: 20000x90}
      - {series: 'kvorum_fanout_publishing{cluster="no events", instance="w"}', values: 0x90}
      - {series: 'kvorum_fanout_resting{cluster="no events", instance="w"}', values: 0x90}
      - {series: 'kvorum_requests_total{cluster="failing", instance="a", outcome="ok"}', values: 0+90x90}
      - {series: 'kvorum_requests_total{cluster="failing", instance="b", outcome="overloaded"}', values: 0+10x90}
      - {series: 'kvorum_requests_total{cluster="throttling", instance="a", outcome="ok"}', values: 0+90x90}
      - {series: 'kvorum_requests_total{cluster="throttling", instance="a", outcome="overloaded"}', values: 0+50x90}
      - {series: 'kvorum_user_throttled_total{cluster="throttling", instance="a", user="app", limit="rate"}', values: 0+50x90}
      - {series: 'kvorum_user_throttled_total{cluster="throttling", instance="a", user="once", limit="rate"}', values: 0x26 7x63}
      - {series: 'kvorum_certificate_expiry_timestamp_seconds{cluster="old", instance="a"}', values: 1000000x90}
      # Deleted pods: their series end.
      - {series: 'up{cluster="nodes gone", instance="a", job="kvorum-node"}', values: 1x5 stale}
      - {series: 'up{cluster="nodes gone", instance="w", job="kvorum-watch"}', values: 1x90}
      - {series: 'up{cluster="never scheduled", instance="w", job="kvorum-watch"}', values: 1x90}
      - {series: 'up{cluster="all gone", instance="a", job="kvorum-node"}', values: 1x5 stale}
      - {series: 'up{cluster="all gone", instance="w", job="kvorum-watch"}', values: 1x5 stale}
      - {series: 'up{cluster="all gone", instance="e", job="kvorum-etcd"}', values: 1x5 stale}
      - {series: 'up{cluster="fan-outs gone", instance="a", job="kvorum-node"}', values: 1x90}
      - {series: 'up{cluster="fan-outs gone", instance="w", job="kvorum-watch"}', values: 1x5 stale}
      - {series: 'kvorum_member_reachable{cluster="one of five gone", instance="a", role="voter", member="a"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="one of five gone", instance="a", role="voter", member="b"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="one of five gone", instance="a", role="voter", member="c"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="one of five gone", instance="a", role="voter", member="d"}', values: 1x90}
      - {series: 'kvorum_member_reachable{cluster="one of five gone", instance="a", role="voter", member="e"}', values: 0x90}
      # A pod that was replaced by one with another name is not missed.
      - {series: 'up{cluster="well", instance="old", job="kvorum-watch"}', values: 1x5 stale}
      - {series: 'up{cluster="well", instance="new", job="kvorum-watch"}', values: _x6 1x84}
    promql_expr_test:
      - expr: count by (cluster, alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{cluster="no majority", alertname="KvorumNoLeader"}', value: 1}
          - {labels: '{cluster="no majority", alertname="KvorumMemberDown"}', value: 2}
          - {labels: '{cluster="no majority", alertname="KvorumNodeNotServing"}', value: 1}
          - {labels: '{cluster="off", alertname="KvorumNoLeader"}', value: 1}
          - {labels: '{cluster="off", alertname="KvorumMemberDown"}', value: 1}
          - {labels: '{cluster="two left", alertname="KvorumNoFailureLeft"}', value: 1}
          - {labels: '{cluster="two left", alertname="KvorumNodeNotServing"}', value: 1}
          - {labels: '{cluster="full", alertname="KvorumNoSpace"}', value: 1}
          - {labels: '{cluster="filling", alertname="KvorumDiskFills"}', value: 1}
          - {labels: '{cluster="near its quota", alertname="KvorumQuotaFills"}', value: 1}
          - {labels: '{cluster="full prefix", alertname="KvorumPrefixQuotaFills"}', value: 1}
          - {labels: '{cluster="slow", alertname="KvorumLogSyncSlow"}', value: 1}
          - {labels: '{cluster="behind", alertname="KvorumApplyBehind"}', value: 1}
          - {labels: '{cluster="late events", alertname="KvorumWatchersWait"}', value: 1}
          - {labels: '{cluster="no events", alertname="KvorumWatchersWait"}', value: 1}
          - {labels: '{cluster="failing", alertname="KvorumRequestsFail"}', value: 1}
          - {labels: '{cluster="throttling", alertname="KvorumUserThrottled"}', value: 1}
          - {labels: '{cluster="old", alertname="KvorumCertificateEnds"}', value: 1}
          - {labels: '{cluster="nodes gone", alertname="KvorumNodesAbsent"}', value: 1}
          - {labels: '{cluster="never scheduled", alertname="KvorumNodesAbsent"}', value: 1}
          - {labels: '{cluster="all gone", alertname="KvorumNodesAbsent"}', value: 1}
          - {labels: '{cluster="all gone", alertname="KvorumServiceAbsent"}', value: 2}
          - {labels: '{cluster="fan-outs gone", alertname="KvorumServiceAbsent"}', value: 1}
          - {labels: '{cluster="one of five gone", alertname="KvorumVoterUnreachable"}', value: 1}
      # The leader has changed once in the one cluster, and ten times in the other.
      - expr: count by (cluster, alertname) (ALERTS{alertstate="firing", alertname="KvorumLeaderChanges"})
        eval_time: 55m
        exp_samples: [{labels: '{cluster="restless", alertname="KvorumLeaderChanges"}', value: 1}]
