# Two databases have backups, but only the other database has had a test restore.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_backup_last_taken_seconds{node="sw1",database="galera"}', values: '0x30'}
      - {series: 'swarmbook_backup_last_verified_seconds{node="sw1",database="other"}', values: '0x30'}
    alert_rule_test: &fires
      - eval_time: 5m
        alertname: BackupAge
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              what: "The last verified backup is too old, or no verified backup is recorded."
              next: "swarmbook backup PARAMS --verify"
  - interval: 10s
    input_series:
      - {series: 'swarmbook_backup_last_scheduled_seconds{node="sw1",database="galera"}', values: '0x30'}
    alert_rule_test: *fires
