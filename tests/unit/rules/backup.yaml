# The alert fires at 27 hours but not at 25, resolves after a new backup, and fires again when the metric disappears.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_backup_last_verified_seconds{node="sw1"}', values: '-90000x3 -97200x9 0x6 _x60'}
    alert_rule_test:
      - eval_time: 20s
        alertname: BackupAge
      - eval_time: 1m30s
        alertname: BackupAge
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              what: "The last verified backup is too old, or no verified backup is recorded."
              next: "swarmbook backup PARAMS --verify"
      - eval_time: 2m50s
        alertname: BackupAge
      - eval_time: 9m30s
        alertname: BackupAge
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              what: "The last verified backup is too old, or no verified backup is recorded."
              next: "swarmbook backup PARAMS --verify"
