# The logs exceed their limit briefly on sw1, and for good on sw2.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 1m
    input_series:
      - {series: 'swarmbook_binlog_excess_bytes{node="sw1",database="galera"}', values: '0 900x4 0x20'}
      - {series: 'swarmbook_binlog_excess_bytes{node="sw2",database="galera"}', values: '0+100x25'}
    alert_rule_test:
      - eval_time: 9m
        alertname: BinlogsOverLimit
      - eval_time: 12m
        alertname: BinlogsOverLimit
        exp_alerts:
          - exp_labels: {severity: page, node: sw2}
            exp_annotations:
              what: "The binary logs on sw2 exceed mariadb_binlog_max_mb, because they are not archived yet."
              next: "swarmbook run PARAMS --only 11"
