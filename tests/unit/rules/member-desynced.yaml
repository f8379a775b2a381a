# sw1 stays desynced, sw2 is a donor for 50 minutes, and sw3 has lost quorum, which another alert reports.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'swarmbook_member_synced{node="sw1", member="galera-sw1"}', values: '0x70'}
      - {series: 'swarmbook_member_synced{node="sw2", member="galera-sw2"}', values: '0x50 1x20'}
      - {series: 'swarmbook_member_synced{node="sw3", member="galera-sw3"}', values: '0x70'}
      - {series: 'swarmbook_member_primary{node="sw1", member="galera-sw1"}', values: '1x70'}
      - {series: 'swarmbook_member_primary{node="sw2", member="galera-sw2"}', values: '1x70'}
      - {series: 'swarmbook_member_primary{node="sw3", member="galera-sw3"}', values: '0x70'}
    alert_rule_test:
      - eval_time: 50m
        alertname: GaleraMemberDesynced
        exp_alerts: []
      - eval_time: 65m
        alertname: GaleraMemberDesynced
        exp_alerts:
          - exp_labels: {severity: ticket, node: sw1, member: galera-sw1}
            exp_annotations:
              what: "galera-sw1 has not been Synced for an hour, and gets no new clients."
              next: "swarmbook status PARAMS; then: swarmbook logs PARAMS sw1"
