case: no answer at all
probe: swarmbook.phases.overlay.step:node_network_probe
arguments: [172.18.0.10]
answer: ''
refused: true
