case: the certificate does not load; the engine's message is kept
probe: swarmbook.components.swarm.probe:LOCAL_SWARM_STATE
answer: |
  swarm
   {"NodeID": "", "NodeAddr": "172.18.0.10", "LocalNodeState": "error", "ControlAvailable": false, "Error": "error while loading TLS certificate: certificate has expired", "RemoteManagers": null, "Cluster": null}
  routes
   172.17.0.0/16
   172.18.0.0/16
gives: {state: error, error: 'error while loading TLS certificate: certificate has expired', responds: true}
