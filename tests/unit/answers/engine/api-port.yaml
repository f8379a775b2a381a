case: the port in swarmbook's drop-in
probe: swarmbook.components.engine.probe:API_PORT
answer: |
  port
   2399
gives: 2399
