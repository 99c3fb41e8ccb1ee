# For promtool test rules: the alert for backups, which needs more than a day of samples.
rule_files: [../../deploy/monitoring/alerts.yml]
evaluation_interval: 1h

tests:
  - interval: 1h
    input_series:
      - {series: 'kvorum_backup_last_success_timestamp_seconds{cluster="hourly", instance="a"}', values: 0+3600x30}
      - {series: 'kvorum_backup_last_success_timestamp_seconds{cluster="hourly", instance="b"}', values: 0x30}
      - {series: 'kvorum_backup_last_success_timestamp_seconds{cluster="restarted", instance="a"}', values: 0x9 36000 0x19}
      - {series: 'kvorum_backup_last_success_timestamp_seconds{cluster="new", instance="a"}', values: _x20 0x10}
      - {series: 'kvorum_backup_last_success_timestamp_seconds{cluster="stopped", instance="a"}', values: 0 3600x29}
      - {series: 'kvorum_backup_last_success_timestamp_seconds{cluster="never", instance="a"}', values: 0x30}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertstate="firing", alertname="KvorumBackupTooOld"})
        eval_time: 30h
        exp_samples:
          - {labels: '{cluster="stopped"}', value: 1}
          - {labels: '{cluster="never"}', value: 1}

  - interval: 1h
    input_series:
      - {series: 'kvorum_backup_base_failures{cluster="failing"}', values: 0 3 9 15}
      - {series: 'kvorum_backup_base_failures{cluster="recovered"}', values: 0 3 9 0}
      - {series: 'kvorum_backup_base_failures{cluster="retrying"}', values: 0 1 2 2}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertstate="firing", alertname="KvorumBackupBaseFails"})
        eval_time: 3h
        exp_samples:
          - {labels: '{cluster="failing"}', value: 1}
