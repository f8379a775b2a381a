# The writer is at its limit in only one sample out of three, and then recovers.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_connections_exhausted{member="galera-sw1"}', values: '1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0x15'}
      - {series: 'swarmbook_member_connections_exhausted{member="galera-sw2"}', values: '0x30'}
    alert_rule_test:
      - eval_time: 2m30s
        alertname: GaleraConnectionsExhausted
        exp_alerts:
          - exp_labels: {severity: page, member: galera-sw1}
            exp_annotations:
              what: "galera-sw1 has reached max_connections and refuses new clients."
              next: "swarmbook explain too-many-connections"
      - eval_time: 4m
        alertname: GaleraConnectionsExhausted
