# Without a gap, the metric is 0. promtool's clock starts at 0, so these cases use a negative time instead.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  # A gap appears after 10 minutes, and a new backup ends it after 12 minutes.
  - interval: 1m
    input_series:
      - {series: 'swarmbook_archive_last_gap_seconds{node="sw1",database="galera"}', values: '-86400x9 600 660 720x70'}
      - {series: 'swarmbook_archive_last_gap_seconds{node="sw2",database="galera"}', values: '-86400x82'}
    alert_rule_test:
      - {eval_time: 14m, alertname: ArchiveGap}
      - eval_time: 15m
        alertname: ArchiveGap
        exp_alerts: &gap
          - exp_labels: {severity: page}
            exp_annotations:
              what: The archive has a gap, or the cluster was rolled back. Some recent points in time cannot be restored.
              next: swarmbook archive PARAMS
      - {eval_time: 71m, alertname: ArchiveGap, exp_alerts: *gap}
      - {eval_time: 72m, alertname: ArchiveGap}
  # Another scheduler fills the gap within three minutes.
  - interval: 1m
    input_series:
      - {series: 'swarmbook_archive_last_gap_seconds{node="sw1",database="galera"}', values: '-86400x9 600 660 720 -86400x10'}
    alert_rule_test:
      - {eval_time: 12m, alertname: ArchiveGap}
      - {eval_time: 16m, alertname: ArchiveGap}
