case: no leader; the engine's message is kept
probe: swarmbook.components.swarm.probe:SWARM_NODES
answer: |
  nodes
   Error response from daemon: rpc error: code = Unknown desc = The swarm does not have a leader.
gives: 'Error response from daemon: rpc error: code = Unknown desc = The swarm does not have a leader.'
