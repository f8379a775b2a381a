case: the engine is stopped
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   Cannot connect to the Docker daemon at unix:///var/run/docker.sock.
  unit
   LoadState=loaded
   ActiveState=inactive
  routes
gives: {responds: false, state: none, engine_state: stopped}
