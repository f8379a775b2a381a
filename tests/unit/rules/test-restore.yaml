# No test restore has ever passed. The schedulers fail twice, and a manual test passes after 25 hours.
rule_files: [rules.yaml]
evaluation_interval: 1h
tests:
  - interval: 1h
    input_series:
      - {series: 'swarmbook_backup_failures{node="sw1",database="galera",task="restore"}', values: '1 1 2x30'}
      - {series: 'swarmbook_backup_last_verified_seconds{node="sw1",database="galera"}', values: '_x25 0x5'}
    alert_rule_test:
      - {eval_time: 1h, alertname: TestRestoreFailed}
      - eval_time: 3h
        alertname: TestRestoreFailed
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: The scheduled test restore of the latest backup has failed. The schedulers' logs give the reason.
              next: swarmbook backup PARAMS --maintain --verify
      - {eval_time: 23h, alertname: TestRestoreOverdue}
      - eval_time: 24h
        alertname: TestRestoreOverdue
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: The weekly test restore is a day overdue.
              next: swarmbook backup PARAMS --maintain --verify
      - {eval_time: 26h, alertname: TestRestoreFailed}
      - {eval_time: 26h, alertname: TestRestoreOverdue}
