# No writer for a minute and a half.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_writer{node="sw1"}', values: '1x3 0x9 0x6'}
      - {series: 'swarmbook_member_writer{node="sw2"}', values: '0x3 0x9 1x6'}
      - {series: 'swarmbook_member_term{node="sw1"}', values: '4x18'}
      - {series: 'swarmbook_member_term{node="sw2"}', values: '4x12 5x6'}
    alert_rule_test:
      - eval_time: 20s
        alertname: WriterMissing
      - eval_time: 1m30s
        alertname: WriterMissing
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "No member accepts writes."
              next: "swarmbook explain no-writer"
      - eval_time: 3m
        alertname: WriterMissing
