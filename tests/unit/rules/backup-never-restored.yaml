# No backup has had a test restore. The alert fires 26 hours after the first backup, even if newer backups exist.
rule_files: [rules.yaml]
evaluation_interval: 1h
tests:
  - name: one manual backup, and a test restore of another database
    interval: 1h
    input_series:
      - {series: 'swarmbook_backup_last_taken_seconds{node="sw1",database="galera"}', values: '0x30'}
      - {series: 'swarmbook_backup_last_verified_seconds{node="sw1",database="other"}', values: '0x30'}
    alert_rule_test: &fires_after_26_hours
      - {eval_time: 1h, alertname: BackupAge}
      - {eval_time: 25h, alertname: BackupAge}
      - eval_time: 29h
        alertname: BackupAge
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              what: "The last verified backup is too old, or no verified backup is recorded."
              next: "swarmbook backup PARAMS --verify"
  - name: hourly manual backups
    interval: 1h
    input_series:
      - {series: 'swarmbook_backup_last_taken_seconds{node="sw1",database="galera"}', values: '0+3600x30'}
    alert_rule_test: *fires_after_26_hours
  - name: hourly scheduled backups
    interval: 1h
    input_series:
      - {series: 'swarmbook_backup_last_scheduled_seconds{node="sw1",database="galera"}', values: '0+3600x30'}
      - {series: 'swarmbook_backup_oldest_seconds{node="sw1",database="galera"}', values: '0x30'}
    alert_rule_test: *fires_after_26_hours
