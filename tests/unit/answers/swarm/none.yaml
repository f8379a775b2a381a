case: a node outside any swarm
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   {"NodeID": "", "LocalNodeState": "inactive", "ControlAvailable": false, "Error": "", "RemoteManagers": null}
  routes
   172.17.0.0/16
   172.18.0.0/16
gives: {state: inactive, id: '', manager: false, responds: true}
