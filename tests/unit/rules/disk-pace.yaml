# The disk is far from full, but will fill within four hours at the current rate.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'node_filesystem_avail_bytes{node="sw1",mountpoint="/var/lib/docker",fstype="btrfs"}', values: '39-0.002x360 38.28-0.3x80'}
      - {series: 'node_filesystem_size_bytes{node="sw1",mountpoint="/var/lib/docker",fstype="btrfs"}', values: '100x420'}
    alert_rule_test:
      - eval_time: 1h
        alertname: DiskFilling
      - eval_time: 1h12m
        alertname: DiskFilling
        exp_alerts:
          - exp_labels: {severity: page, node: sw1, mountpoint: /var/lib/docker, fstype: btrfs}
            exp_annotations:
              what: "The disk of sw1 at /var/lib/docker is filling up."
              next: "swarmbook ssh sw1 df -h"
