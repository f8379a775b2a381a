case: no answer at all
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: ''
refused: true
