case: no running tasks
probe: swarmbook.components.engine.probe:tasks
answer: |
  tasks
gives: {}
