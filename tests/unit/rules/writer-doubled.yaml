# Someone manually makes a second member writable, and then read-only again.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'mysql_global_variables_read_only{node="sw1"}', values: '0x18'}
      - {series: 'mysql_global_variables_read_only{node="sw2"}', values: '1x3 0x9 1x6'}
      - {series: 'swarmbook_member_term{node="sw1"}', values: '4x18'}
      - {series: 'swarmbook_member_term{node="sw2"}', values: '4x18'}
    alert_rule_test:
      - eval_time: 20s
        alertname: WriterDoubled
      - eval_time: 1m30s
        alertname: WriterDoubled
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "2 members accept writes, but only one should."
              next: "swarmbook status PARAMS; then: swarmbook switch-writer PARAMS NODE"
      - eval_time: 3m
        alertname: WriterDoubled
  # The writer's node fails together with Prometheus, so its series ends without a staleness marker.
  - interval: 10s
    input_series:
      - {series: 'mysql_global_variables_read_only{node="sw1"}', values: '0x3'}
      - {series: 'mysql_global_variables_read_only{node="sw2"}', values: '1x3 _x4 0x12'}
      - {series: 'swarmbook_member_term{node="sw2"}', values: '4x3 _x4 5x12'}
    alert_rule_test:
      - eval_time: 2m30s
        alertname: WriterDoubled
