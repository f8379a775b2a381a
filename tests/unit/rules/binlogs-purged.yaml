# One member purges binary logs to free its disk.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_logs_purged{node="sw1"}', values: '0x12'}
      - {series: 'swarmbook_member_logs_purged{node="sw2"}', values: '0x5 1x7'}
    alert_rule_test:
      - eval_time: 30s
        alertname: BinlogsPurged
      - eval_time: 90s
        alertname: BinlogsPurged
        exp_alerts:
          - exp_labels: {severity: page, node: sw2}
            exp_annotations:
              what: "The member on sw2 has purged binary logs to free its disk, so the archive may have a gap."
              next: "swarmbook backup PARAMS; for help: swarmbook explain binlogs-purged"
