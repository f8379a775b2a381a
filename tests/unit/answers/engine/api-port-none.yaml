case: a node that phase 03 has not set up
probe: swarmbook.components.engine.probe:API_PORT
answer: |
  port
gives: null
