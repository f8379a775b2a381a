case: nothing runs there
probe: swarmbook.components.engine.probe:tasks
answer: |
  tasks
gives: {}
