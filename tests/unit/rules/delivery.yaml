# The webhook rejects one notification. An email that starts in the fifth minute never completes.
rule_files: [rules.yaml]
evaluation_interval: 30s
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="alertmanager"}', values: '1x10'}
      - {series: 'alertmanager_notifications_failed_total{receiver_name="team",integration="webhook"}', values: '0 1x9'}
      - {series: 'alertmanager_notifications_total{receiver_name="team",integration="email"}', values: '1x4 2x5'}
      - {series: 'alertmanager_notifications_failed_total{receiver_name="team",integration="email"}', values: '0x10'}
      - {series: 'alertmanager_notification_requests_total{receiver_name="team",integration="email"}', values: '3x10'}
      - {series: 'alertmanager_notification_requests_failed_total{receiver_name="team",integration="email"}', values: '2x10'}
    alert_rule_test:
      - eval_time: 2m
        alertname: AlertDeliveryFailing
        exp_alerts:
          - exp_labels: {severity: page, integration: webhook}
            exp_annotations: {what: Alerts are not being delivered by webhook., next: swarmbook alerts PARAMS --test}
      - eval_time: 6m
        alertname: AlertDeliveryFailing
      - eval_time: 9m
        alertname: AlertDeliveryFailing
        exp_alerts:
          - exp_labels: {severity: page, integration: email}
            exp_annotations: {what: Alerts are not being delivered by email., next: swarmbook alerts PARAMS --test}
