# One exporter is down, and another reports that its member is down.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'up{job="node",node="sw3"}', values: '1x3 0x9 1x6'}
      - {series: 'mysql_up{job="mysqld",node="sw2"}', values: '0x12 1x6'}
    alert_rule_test:
      - eval_time: 10s
        alertname: TargetDown
      - eval_time: 1m30s
        alertname: TargetDown
        exp_alerts:
          - exp_labels: {severity: page, job: node, node: sw3}
            exp_annotations:
              what: "node on sw3 does not respond."
              next: "swarmbook status PARAMS"
          - exp_labels: {severity: page, job: mysqld, node: sw2}
            exp_annotations:
              what: "mysqld on sw2 does not respond."
              next: "swarmbook status PARAMS"
      - eval_time: 3m
        alertname: TargetDown
