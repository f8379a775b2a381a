# A table differs on one member for a minute. Later, another table must be compared. Both alerts fire at once.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_definition_differs{node="sw2",object="table app.orders"}', values: '_x6 1x6 stale'}
      - {series: 'swarmbook_member_rows_uncompared{node="sw1",object="app.log"}', values: '_x18 1x6 stale'}
    alert_rule_test:
      - eval_time: 1m
        alertname: GaleraDefinitionsDiffer
        exp_alerts:
          - exp_labels: {severity: page, node: sw2, object: table app.orders}
            exp_annotations:
              what: "The definition of table app.orders on sw2 differs from the other members'."
              next: "swarmbook explain members-differ"
      - eval_time: 3m
        alertname: GaleraDefinitionsDiffer
      - eval_time: 3m
        alertname: GaleraRowsUncompared
        exp_alerts:
          - exp_labels: {severity: page, node: sw1, object: app.log}
            exp_annotations:
              what: "A schema change may have given the members different rows in app.log."
              next: "swarmbook verify PARAMS --deep"
      - eval_time: 5m
        alertname: GaleraRowsUncompared
