case: the folder exists, but no member has started
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
   folder
  ended
  port
gives:
  folder: true
  data: false
  has_marker: false
  marker_consumed: false
  bootstrapped: false
  running: false
  healthy: false
  position: null
  port_taken: ''
  wsrep: null
  transfer: ''
  exited_containers: []
