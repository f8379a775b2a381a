{case: no answer at all, probe: 'swarmbook.components.engine.probe:ENGINE', answer: '', refused: true}
