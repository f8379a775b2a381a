rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  # A test restore passes, the next one fails, and a manual test on another node passes.
  - interval: 1m
    input_series:
      - {series: 'swarmbook_backup_last_verified_seconds{node="sw1",database="galera",source="schedule"}', values: '0x30'}
      - {series: 'swarmbook_backup_last_failed_test_seconds{node="sw1",database="galera",source="schedule"}', values: '_x5 300x25'}
      - {series: 'swarmbook_backup_last_verified_seconds{node="sw2",database="galera"}', values: '_x20 1200x10'}
      # The scheduler restarts, which resets its count of failures.
      - {series: 'swarmbook_backup_failures{node="sw1",database="galera",task="restore"}', values: '0x4 1x4 0x20'}
    alert_rule_test:
      - {eval_time: 4m, alertname: RestoreUnproven}
      - eval_time: 15m
        alertname: RestoreUnproven
        exp_alerts: &unproven
          - exp_labels: {severity: page}
            exp_annotations:
              what: The last test restore did not reproduce the database from its backup and archive.
              next: swarmbook backup PARAMS --verify
      - {eval_time: 21m, alertname: RestoreUnproven}
  # The first test restore fails.
  - interval: 1m
    input_series:
      - {series: 'swarmbook_backup_last_failed_test_seconds{node="sw1",database="galera"}', values: '60x10'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RestoreUnproven, exp_alerts: *unproven}
  # The failure belongs to another database on the same nodes.
  - interval: 1m
    input_series:
      - {series: 'swarmbook_backup_last_failed_test_seconds{node="sw1",database="shop"}', values: '60x10'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RestoreUnproven}
