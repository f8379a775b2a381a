# Without the writer election (notebook 20), all members accept writes and no writer is expected.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_writer{node="sw1"}', values: '0x18'}
      - {series: 'swarmbook_member_writer{node="sw2"}', values: '0x18'}
      - {series: 'swarmbook_member_term{node="sw1"}', values: '0x18'}
      - {series: 'mysql_global_variables_read_only{node="sw1"}', values: '0x18'}
      - {series: 'mysql_global_variables_read_only{node="sw2"}', values: '0x18'}
    alert_rule_test:
      - eval_time: 2m
        alertname: WriterMissing
      - eval_time: 2m
        alertname: WriterDoubled
