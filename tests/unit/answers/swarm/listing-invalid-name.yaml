case: a host name that is a command
probe: swarmbook.components.swarm.probe:SWARM_NODES
answer: |
  nodes
   [{"ID": "67kxvp457371euvw81uhbc5t6", "Spec": {"Role": "worker", "Availability": "active", "Labels": {"name": "$(id)"}}, "Description": {"Hostname": "$(id)", "Engine": {"EngineVersion": "26.1.5"}}, "Status": {"State": "ready"}}]
refused: true
