# A member is missing for two minutes. The alert fires after 30 seconds, and resolves when the member is back.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'mysql_global_status_wsrep_cluster_size{node="sw1"}', values: '3x6 2x12 3x6'}
      - {series: 'mysql_global_status_wsrep_cluster_size{node="sw2"}', values: '3x6 2x12 3x6'}
    alert_rule_test:
      - eval_time: 50s
        alertname: GaleraSizeBelowWanted
      - eval_time: 1m20s
        alertname: GaleraSizeBelowWanted
      - eval_time: 2m
        alertname: GaleraSizeBelowWanted
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "The Galera cluster has 2 of 3 members."
              next: "swarmbook status PARAMS; then: swarmbook run PARAMS --from 07"
      - eval_time: 4m
        alertname: GaleraSizeBelowWanted
