# A switchover makes the source read-only, and is killed. Replication starts after three minutes.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_follows{node="sw1"}', values: '_x6 1x30'}
      - {series: 'swarmbook_member_standby_fenced{node="sw1"}', values: '_x6 1x11 0x18'}
      - {series: 'swarmbook_member_replica_runs{node="sw1"}', values: '_x18 1x18'}
    alert_rule_test:
      - eval_time: 1m10s
        alertname: StandbyFenced
      - eval_time: 2m30s
        alertname: StandbyFenced
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "The standby command has left this cluster read-only, without replication. If a switchover was interrupted, neither cluster accepts writes."
              next: "swarmbook status PARAMS; to finish an interrupted switchover: swarmbook standby STANDBY_PARAMS --take-over switch"
      - eval_time: 2m30s
        alertname: StandbyStopped
      - eval_time: 4m
        alertname: StandbyFenced
  # The members of earlier releases lack the metric, and still page.
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_follows{node="sw1"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 2m
        alertname: StandbyStopped
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "The standby is not replicating from its source."
              next: "swarmbook explain standby-cannot-read"
