# A member leaves the primary component and rejoins it.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_primary{job="member",node="sw2",member="galera-sw2"}', values: '1x3 0x9 1x6'}
    alert_rule_test:
      - eval_time: 20s
        alertname: GaleraNotPrimary
      - eval_time: 1m30s
        alertname: GaleraNotPrimary
        exp_alerts:
          - exp_labels: {severity: page, job: member, node: sw2, member: galera-sw2}
            exp_annotations:
              what: "galera-sw2 is not in a primary component and rejects queries."
              next: "swarmbook status PARAMS; then: swarmbook logs PARAMS sw2"
      - eval_time: 3m
        alertname: GaleraNotPrimary
