{case: no answer at all, probe: 'swarmbook.components.consul.probe:on_node', answer: '', refused: true}
