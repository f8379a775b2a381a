{case: no answer at all, probe: 'swarmbook.components.swarm.probe:LOCAL_SWARM_STATE', answer: '', refused: true}
