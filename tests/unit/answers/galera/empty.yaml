case: no answer at all
probe: swarmbook.components.galera.probe:found_on
arguments:
- params: {}
- sw2
answer: ''
refused: true
