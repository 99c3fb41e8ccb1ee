rule_files: [../../deploy/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'kvorum_policy_findings{cluster="lasting", instance="a", program="far", setting="crl-file"}', values: 1x20}
      - {series: 'kvorum_policy_findings{cluster="lasting", instance="b", program="far", setting="crl-file"}', values: 1x20}
      - {series: 'kvorum_policy_findings{cluster="rollout", instance="a", program="b", setting="nats-kv"}', values: _x10 1x10}
    alert_rule_test:
      - alertname: KvorumRulesNotEnforced
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: lasting, program: far, setting: crl-file}
            exp_annotations:
              summary: On far, crl-file differs from the rest of the cluster, is unsafe or is not in effect. Run kvorum status for the next step.
              runbook_url: https://github.com/kvorum/kvorum/blob/main/docs/operate/troubleshooting.md#rules-are-not-enforced
