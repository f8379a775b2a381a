# The failures of all schedulers add up, until one backup succeeds.
rule_files: [rules.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'swarmbook_backup_failures{node="sw1",database="galera",task="backup"}', values: '1x2 2x2 0'}
      - {series: 'swarmbook_backup_failures{node="sw2",database="galera",task="backup"}', values: '1x5 0'}
    alert_rule_test:
      - {eval_time: 2m, alertname: BackupFailing}
      - eval_time: 5m
        alertname: BackupFailing
        exp_alerts:
          - exp_labels: {severity: page, task: backup, node: sw1}
            exp_annotations:
              what: The scheduled task "backup" keeps failing.
              next: swarmbook ssh sw1 'docker logs --tail 20 $(docker ps -qf name=galera_backup_)'
          - exp_labels: {severity: page, task: backup, node: sw2}
            exp_annotations:
              what: The scheduled task "backup" keeps failing.
              next: swarmbook ssh sw2 'docker logs --tail 20 $(docker ps -qf name=galera_backup_)'
      - {eval_time: 6m, alertname: BackupFailing}
