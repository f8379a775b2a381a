case: a node id that is a command
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   {"NodeID": "ID; id > /tmp/x", "NodeAddr": "172.18.0.10", "LocalNodeState": "active", "ControlAvailable": true, "Error": "", "RemoteManagers": null, "Cluster": {"ID": "03oom5dl21sc9fq6vso3361ea"}}
  routes
   172.17.0.0/16
   172.18.0.0/16
refused: true
