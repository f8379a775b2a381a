# Two members wait for a third, then for the operator. Prometheus has renamed the label that clashes with the target's.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_waiting_for{node="sw1", member="galera-sw1", exported_member="galera-sw3"}', values: '1x18 stale'}
      - {series: 'swarmbook_member_waiting_for{node="sw2", member="galera-sw3"}', values: '1x18 stale'}
      - {series: 'swarmbook_member_waiting_for{node="sw1", member="galera-sw1", exported_member="operator"}', values: '_x19 1x18 stale'}
    alert_rule_test:
      - eval_time: 2m30s
        alertname: GaleraWaitingForMember
        exp_alerts:
          - exp_labels: {severity: page, awaited: galera-sw3}
            exp_annotations:
              what: "The database is down after a full outage. Its members are waiting for galera-sw3."
              next: "start the node of galera-sw3; if it cannot return: swarmbook recover PARAMS"
      - eval_time: 6m
        alertname: GaleraWaitingForMember
        exp_alerts:
          - exp_labels: {severity: page, awaited: operator}
            exp_annotations:
              what: "The database is down after a full outage. Its members are waiting for an operator's decision."
              next: "swarmbook recover PARAMS"
      - eval_time: 7m
        alertname: GaleraWaitingForMember
