# Flow control fires the alert at 50% of the time, but not at 5%.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'mysql_global_status_wsrep_flow_control_paused_ns{job="mysqld",node="sw1",member="galera-sw1"}', values: '0+500000000x6 3000000000+5000000000x12 63000000000+0x12'}
    alert_rule_test:
      - eval_time: 50s
        alertname: GaleraFlowControl
      - eval_time: 2m50s
        alertname: GaleraFlowControl
        exp_alerts:
          - exp_labels: {severity: ticket, job: mysqld, node: sw1, member: galera-sw1}
            exp_annotations:
              what: "galera-sw1 is paused by flow control 50% of the time, because a member cannot keep up with the writes."
              next: "swarmbook status PARAMS; then: swarmbook logs PARAMS"
      - eval_time: 5m
        alertname: GaleraFlowControl
