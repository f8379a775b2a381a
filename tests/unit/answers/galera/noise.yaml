case: the login shell prints a banner
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  *** Welcome ***
   to sw1
  there
  ended
  port
gives:
  folder: false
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
