case: no answer at all
probe: swarmbook.phases.post_provision.software:system_probe
arguments:
- params: {}
answer: ''
refused: true
