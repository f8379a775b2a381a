# The members accept logins, but the endpoint does not.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - name: logins through the writer are refused, and then time out
    interval: 10s
    input_series:
      - &member {series: 'mysql_up{job="mysqld",node="sw1"}', values: '1x24'}
      - &reader {series: 'up{job="endpoint",role="reader",instance="galera-reader"}', values: '1x24'}
      - {series: 'swarmbook_endpoint_up{role="reader"}', values: '1x24'}
      - {series: 'up{job="endpoint",role="writer",instance="galera-writer"}', values: '1x7 0x9 1x6'}
      - {series: 'swarmbook_endpoint_up{role="writer"}', values: '1x5 0 0 stale _x9 1x6'}
    alert_rule_test:
      - {eval_time: 1m20s, alertname: EndpointDown}
      - eval_time: 1m30s
        alertname: EndpointDown
        exp_alerts:
          - exp_labels: {severity: page, role: writer, instance: galera-writer}
            exp_annotations:
              what: "Logins through the endpoint galera-writer fail."
              next: "swarmbook status PARAMS; then: swarmbook run PARAMS --only 20"
      - {eval_time: 2m30s, alertname: TargetDown}
      - {eval_time: 3m10s, alertname: EndpointDown}

  - name: a failover fails two scrapes
    interval: 10s
    input_series:
      - *member
      - {series: 'up{job="endpoint",role="writer",instance="galera-writer"}', values: '1x9 0 1x13'}
      - {series: 'swarmbook_endpoint_up{role="writer"}', values: '1x9 stale 0 1x12'}
    promql_expr_test:
      - expr: 'count by (alertstate) (count_over_time(ALERTS{alertname="EndpointDown"}[4m]))'
        eval_time: 4m
        exp_samples: [{labels: '{alertstate="pending"}', value: 1}]

  - name: a standby needs only its reader
    interval: 10s
    input_series:
      - *member
      - *reader
      - {series: 'swarmbook_endpoint_up{role="reader"}', values: '1x12 0x11'}
      - &writer_times_out {series: 'up{job="endpoint",role="writer",instance="galera-writer"}', values: '0x24'}
      - {series: 'swarmbook_member_follows{node="sw1"}', values: '1x24'}
    alert_rule_test:
      - {eval_time: 2m, alertname: EndpointDown}
      - eval_time: 4m
        alertname: EndpointDown
        exp_alerts:
          - exp_labels: {severity: page, role: reader, instance: galera-reader}
            exp_annotations:
              what: "Logins through the endpoint galera-reader fail."
              next: "swarmbook status PARAMS; then: swarmbook run PARAMS --only 20"

  - name: no member accepts a direct login either
    interval: 10s
    input_series:
      - {series: 'mysql_up{job="mysqld",node="sw1"}', values: '0x24'}
      - *writer_times_out
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertname=~"EndpointDown|TargetDown",alertstate="firing"})'
        eval_time: 4m
        exp_samples: [{labels: '{alertname="TargetDown"}', value: 1}]
