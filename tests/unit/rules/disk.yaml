# The alert fires with under a tenth of the disk free. A tmpfs is ignored.
rule_files: [rules.yaml]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'node_filesystem_avail_bytes{node="sw1",mountpoint="/var/lib/docker",fstype="btrfs"}', values: '50x6 9x12 50x6'}
      - {series: 'node_filesystem_size_bytes{node="sw1",mountpoint="/var/lib/docker",fstype="btrfs"}', values: '100x24'}
      - {series: 'node_filesystem_avail_bytes{node="sw1",mountpoint="/var/lib/docker",fstype="tmpfs"}', values: '0x24'}
      - {series: 'node_filesystem_size_bytes{node="sw1",mountpoint="/var/lib/docker",fstype="tmpfs"}', values: '100x24'}
    alert_rule_test:
      - eval_time: 50s
        alertname: DiskFilling
      - eval_time: 2m
        alertname: DiskFilling
        exp_alerts:
          - exp_labels: {severity: page, node: sw1, mountpoint: /var/lib/docker, fstype: btrfs}
            exp_annotations:
              what: "The disk of sw1 at /var/lib/docker is filling up."
              next: "swarmbook ssh sw1 df -h"
      - eval_time: 4m
        alertname: DiskFilling
