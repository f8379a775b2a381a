# Archiving runs every minute, and then stops. Another database's archive is ignored.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 1m
    input_series:
      - {series: 'swarmbook_archive_last_seconds{node="sw1",database="galera"}', values: '0+60x5 300x20'}
      - {series: 'swarmbook_archive_last_seconds{node="sw1",database="other"}', values: '0+60x30'}
    alert_rule_test:
      - eval_time: 10m
        alertname: ArchiveAge
      - eval_time: 20m
        alertname: ArchiveAge
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              what: "No binary logs were archived for 15m 0s. If all members are lost, the commits since then cannot be restored."
              next: "swarmbook archive PARAMS"
