case: no running tasks
probe: swarmbook.components.engine.probe:TASKS
answer: |
  tasks
gives: {}
