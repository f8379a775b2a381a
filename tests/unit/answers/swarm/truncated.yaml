case: an answer that was cut off
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |-
  swarm
   {"NodeID": "67kxvp457371euvw81uhbc5t6", "NodeAddr": "
refused: true
