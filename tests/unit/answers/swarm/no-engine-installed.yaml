case: no engine is installed
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   bash: line 1: docker: command not found
  unit
   LoadState=not-found
   ActiveState=inactive
  routes
gives: {responds: false, state: none, engine_state: not installed}
