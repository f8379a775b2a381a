# The alert fires only if no node reports a leader, not if a single node reports none.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_consul_leader{node="sw1"}', values: '1x3 0x9 1x6'}
      - {series: 'swarmbook_consul_leader{node="sw2"}', values: '0x18'}
    alert_rule_test:
      - eval_time: 20s
        alertname: RaftNoLeader
      - eval_time: 1m30s
        alertname: RaftNoLeader
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "No node reports a Consul leader."
              next: "swarmbook status PARAMS; start the machines that are down: swarmbook run PARAMS --only 01"
      - eval_time: 3m
        alertname: RaftNoLeader
