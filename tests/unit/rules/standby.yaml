# A standby needs no writer. Replication first stops, and then resumes with a large lag.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_writer{node="sw1"}', values: '0x40'}
      - {series: 'swarmbook_member_term{node="sw1"}', values: '4x40'}
      - {series: 'swarmbook_member_follows{node="sw1"}', values: '1x40'}
      - {series: 'swarmbook_member_follows{node="sw2"}', values: '1x40'}
      - {series: 'swarmbook_member_replica_runs{node="sw1"}', values: '1x6 0x12 1x20'}
      - {series: 'swarmbook_member_replica_behind_seconds{node="sw1"}', values: '0x18 61x20'}
    alert_rule_test:
      - eval_time: 1m
        alertname: WriterMissing
      - eval_time: 1m
        alertname: StandbyStopped
      - eval_time: 2m30s
        alertname: StandbyStopped
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "The standby is not replicating from its source."
              next: "swarmbook explain standby-cannot-read"
      - eval_time: 2m30s
        alertname: StandbyBehind
      - eval_time: 5m
        alertname: StandbyStopped
      - eval_time: 5m
        alertname: StandbyBehind
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              what: "The standby is 61 s behind its source."
              next: "swarmbook explain standby-lags"
