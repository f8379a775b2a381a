case: a node without a member; recorded
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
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
