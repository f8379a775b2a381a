case: a worker
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   {"NodeID": "67kxvp457371euvw81uhbc5t6", "NodeAddr": "172.18.0.10", "LocalNodeState": "active", "ControlAvailable": false, "Error": "", "RemoteManagers": null, "Cluster": null}
  routes
   172.17.0.0/16
   172.18.0.0/16
gives: {state: active, id: 67kxvp457371euvw81uhbc5t6, manager: false, swarm: ''}
