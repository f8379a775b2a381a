case: two nodes
probe: swarmbook.components.swarm.probe:SWARM_NODES
answer: |
  nodes
   [
    {
     "ID": "67kxvp457371euvw81uhbc5t6",
     "Spec": {
      "Role": "manager",
      "Availability": "active",
      "Labels": {
       "name": "sw1"
      }
     },
     "Description": {
      "Hostname": "sw1",
      "Engine": {
       "EngineVersion": "26.1.5"
      }
     },
     "Status": {
      "State": "ready"
     },
     "ManagerStatus": {
      "Leader": true,
      "Reachability": "reachable"
     }
    },
    {
     "ID": "u2sxnjm9272ao58a0zs8ptjm3",
     "Spec": {
      "Role": "worker",
      "Availability": "active",
      "Labels": {
       "name": "sw2"
      }
     },
     "Description": {
      "Hostname": "sw2",
      "Engine": {
       "EngineVersion": "26.1.5"
      }
     },
     "Status": {
      "State": "ready"
     }
    }
   ]
gives:
- id: 67kxvp457371euvw81uhbc5t6
  hostname: sw1
  role: manager
  state: ready
  availability: active
  manager: leader
  engine: 26.1.5
  labels: {name: sw1}
- id: u2sxnjm9272ao58a0zs8ptjm3
  hostname: sw2
  role: worker
  state: ready
  availability: active
  manager: ''
  engine: 26.1.5
  labels: {name: sw2}
