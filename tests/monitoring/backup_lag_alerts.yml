# For promtool test rules: the alert for a continuous backup that is behind.
rule_files: [../../deploy/monitoring/alerts.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      - {series: 'kvorum_backup_lag_seconds{cluster="healthy"}', values: 15x5}
      - {series: 'kvorum_backup_segment_interval_seconds{cluster="healthy"}', values: 10x5}
      - {series: 'kvorum_backup_lag_seconds{cluster="hourly"}', values: 3000+60x5}
      - {series: 'kvorum_backup_segment_interval_seconds{cluster="hourly"}', values: 3600x5}
      - {series: 'kvorum_backup_lag_seconds{cluster="refused"}', values: 15+60x5}
      - {series: 'kvorum_backup_segment_interval_seconds{cluster="refused"}', values: 10x5}
      - {series: 'kvorum_backup_lag_seconds{cluster="exited"}', values: 15 stale}
      - {series: 'kvorum_backup_lag_seconds{cluster="replaced", instance="a"}', values: 15 stale}
      - {series: 'kvorum_backup_lag_seconds{cluster="replaced", instance="b"}', values: _ _ 15x3}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertstate="firing", alertname="KvorumBackupBehind"})
        eval_time: 4m
        exp_samples:
          - {labels: '{cluster="refused"}', value: 1}
          - {labels: '{cluster="exited"}', value: 1}
