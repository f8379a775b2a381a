case: an unknown state is not mapped to a known state
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   {"NodeID": "67kxvp457371euvw81uhbc5t6", "NodeAddr": "172.18.0.10", "LocalNodeState": "dancing", "ControlAvailable": true, "Error": "", "RemoteManagers": null, "Cluster": {"ID": "03oom5dl21sc9fq6vso3361ea"}}
  routes
   172.17.0.0/16
   172.18.0.0/16
gives: {state: unknown}
