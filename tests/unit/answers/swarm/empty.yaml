{case: no answer at all, probe: 'swarmbook.components.swarm.probe:LOCAL', answer: '', refused: true}
