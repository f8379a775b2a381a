case: a killed bootstrap, with its marker consumed and partial data
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
   folder
   data
   bootstrap.used
  ended
  port
gives:
  folder: true
  data: true
  has_marker: false
  marker_consumed: true
  bootstrapped: false
  running: false
  healthy: false
  position: null
  port_taken: ''
  wsrep: null
  transfer: ''
  exited_containers: []
