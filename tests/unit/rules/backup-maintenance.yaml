# The oldest backup is 60 days old after one minute, and is then removed. A stopped scheduler keeps its old value.
rule_files: [rules.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'swarmbook_backup_oldest_seconds{node="sw1",database="galera"}', values: '-5183940x4 -2592000x2'}
      - {series: 'swarmbook_backup_oldest_seconds{node="sw2",database="galera"}', values: '-5183940x7'}
    alert_rule_test:
      - {eval_time: 1m, alertname: BackupMaintenanceOverdue}
      - eval_time: 4m
        alertname: BackupMaintenanceOverdue
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "The repository keeps growing: it holds backups that expired more than 30 days ago."
              next: swarmbook backup PARAMS --maintain
      - {eval_time: 6m, alertname: BackupMaintenanceOverdue}
