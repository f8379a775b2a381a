case: an invalid route
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   {"NodeID": "67kxvp457371euvw81uhbc5t6", "NodeAddr": "172.18.0.10", "LocalNodeState": "active", "ControlAvailable": true, "Error": "", "RemoteManagers": null, "Cluster": {"ID": "03oom5dl21sc9fq6vso3361ea"}}
  routes
   $(id)/24
refused: true
