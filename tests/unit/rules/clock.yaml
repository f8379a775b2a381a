# The clock of sw3 is two minutes ahead. One slow scrape of sw2 does not count.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'node_time_seconds{node="sw1"}', values: '0+10x30'}
      - {series: 'node_time_seconds{node="sw2"}', values: '0+10x14 158 160+10x14'}
      - {series: 'node_time_seconds{node="sw3"}', values: '120+10x20 210+10x9'}
    alert_rule_test:
      - eval_time: 150s
        alertname: ClockSkew
        exp_alerts:
          - exp_labels: {severity: ticket, node: sw3}
            exp_annotations:
              what: "The clock of sw3 differs from the others, so this period cannot be restored by time."
              next: "swarmbook ssh sw3 timedatectl"
      - eval_time: 4m
        alertname: ClockSkew
