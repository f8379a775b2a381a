case: empty output is not treated as an empty disk
probe: swarmbook.components.host.disk_probe:second_disk_probe
arguments: [/dev/sdb]
answer: ''
refused: true
