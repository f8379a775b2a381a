# A short stall that the agent ends, a lasting stall, and an eviction.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_member_stalled_seconds{member="galera-sw1", cause="session 7 of app holds a lock"}', values: '5 15 25 stale'}
      - {series: 'swarmbook_member_stalled_seconds{member="galera-sw2", cause="its data disk does not respond"}', values: '_ _ 9 stale'}
      - {series: 'swarmbook_member_evicted{member="galera-sw3"}', values: '1x18 0x12'}
    alert_rule_test:
      - eval_time: 20s
        alertname: GaleraCommitsStalled
        exp_alerts:
          - exp_labels: {severity: page, member: galera-sw1, cause: session 7 of app holds a lock}
            exp_annotations:
              what: "galera-sw1 holds up commits: session 7 of app holds a lock."
              next: "swarmbook explain commits-stalled"
      - eval_time: 40s
        alertname: GaleraCommitsStalled
      - eval_time: 2m30s
        alertname: GaleraMemberEvicted
        exp_alerts:
          - exp_labels: {severity: ticket, member: galera-sw3}
            exp_annotations:
              what: "A schema change failed only on galera-sw3, and evicted it."
              next: "swarmbook explain member-evicted"
      - eval_time: 4m
        alertname: GaleraMemberEvicted
