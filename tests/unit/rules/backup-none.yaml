# The alert does not fire before the first backup.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'up{job="node",node="sw1"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 5m
        alertname: BackupAge
