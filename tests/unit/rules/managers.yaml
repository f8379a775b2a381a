# A manager is down.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'up{job="consul",node="sw1"}', values: '1x18'}
      - {series: 'up{job="consul",node="sw2"}', values: '1x18'}
      - {series: 'up{job="consul",node="sw3"}', values: '1x3 0x9 1x6'}
    alert_rule_test:
      - eval_time: 20s
        alertname: SwarmManagersLost
      - eval_time: 1m30s
        alertname: SwarmManagersLost
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "2 of 3 managers respond."
              next: "swarmbook status PARAMS; if a machine is permanently lost: swarmbook replace PARAMS NODE"
      - eval_time: 3m
        alertname: SwarmManagersLost
