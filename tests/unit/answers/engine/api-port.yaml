case: the port that our drop-in has
probe: swarmbook.components.engine.probe:API_PORT
answer: |
  port
   2399
gives: 2399
