case: a locked swarm
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   {"NodeID": "", "NodeAddr": "172.18.0.10", "LocalNodeState": "locked", "ControlAvailable": false, "Error": "", "RemoteManagers": null, "Cluster": null}
  routes
   172.17.0.0/16
   172.18.0.0/16
gives: {state: locked}
