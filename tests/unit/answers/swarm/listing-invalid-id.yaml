case: an id that is a command
probe: swarmbook.components.swarm.probe:SWARM_NODES
answer: |
  nodes
   [{"ID": "x; rm -rf /", "Spec": {"Role": "worker", "Availability": "active", "Labels": {"name": "sw1"}}, "Description": {"Hostname": "sw1", "Engine": {"EngineVersion": "26.1.5"}}, "Status": {"State": "ready"}}]
refused: true
