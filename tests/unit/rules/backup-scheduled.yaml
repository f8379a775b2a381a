# One scheduler reports a later backup than the other. The alert fires 48 hours after the later one.
rule_files: [rules.yaml]
evaluation_interval: 2m
tests:
  - interval: 2m
    input_series:
      - {series: 'swarmbook_backup_last_scheduled_seconds{node="sw1",database="galera"}', values: '0x1600'}
      - {series: 'swarmbook_backup_last_scheduled_seconds{node="sw2",database="galera"}', values: '7200x1600'}
    alert_rule_test:
      - eval_time: 49h
        alertname: ScheduledBackupAge
      - eval_time: 51h
        alertname: ScheduledBackupAge
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "The last scheduled backup is more than 48 hours old."
              next: "swarmbook run PARAMS --only 11"
