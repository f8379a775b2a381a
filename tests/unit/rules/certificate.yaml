# Ten remaining days fire the alert, because a run renews at thirty. Twenty days do not.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'swarmbook_certificate_end_seconds{job="node",node="sw1",purpose="engine"}', values: '864000x6 25920000x6'}
      - {series: 'swarmbook_certificate_end_seconds{job="node",node="sw1",purpose="consul"}', values: '1728000x12'}
    alert_rule_test:
      - eval_time: 50s
        alertname: CertificateDays
        exp_alerts:
          - exp_labels: {severity: ticket, job: node, node: sw1, purpose: engine}
            exp_annotations:
              what: "The engine certificate of sw1 expires in 10.0 days."
              next: "swarmbook run PARAMS"
      - eval_time: 2m
        alertname: CertificateDays
      - {eval_time: 50s, alertname: CertificateExpiring}
  - input_series:
      - {series: 'swarmbook_certificate_end_seconds{node="sw1",purpose="database"}', values: '518400x2'}
    interval: 1m
    alert_rule_test:
      - eval_time: 1m
        alertname: CertificateExpiring
        exp_alerts:
          - exp_labels: {severity: page, purpose: database}
            exp_annotations:
              what: "The first database certificate expires in 6 days."
              next: "swarmbook run PARAMS; if the CA expires too: swarmbook rotate PARAMS database"
