{case: no answer at all, probe: 'swarmbook.components.consul.probe:node_probe', answer: '', refused: true}
