case: an invalid port
probe: swarmbook.components.engine.probe:API_PORT
answer: |
  port
   2376; rm -rf /
refused: true
