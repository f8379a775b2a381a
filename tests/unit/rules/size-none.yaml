# No member reports metrics, which counts as a cluster size of zero.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'up{job="node",node="sw1"}', values: '1x12'}
    alert_rule_test:
      - eval_time: 1m30s
        alertname: GaleraSizeBelowWanted
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "The Galera cluster has 0 of 3 members."
              next: "swarmbook status PARAMS; then: swarmbook run PARAMS --from 07"
