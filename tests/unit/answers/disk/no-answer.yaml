case: 'no answer at all: nothing is taken for empty'
probe: swarmbook.components.host.disk_probe:second_disk
arguments: [/dev/sdb]
answer: ''
refused: true
