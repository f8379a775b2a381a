case: the bootstrap marker is set and not yet consumed
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
   folder
   bootstrap
  ended
  port
gives:
  folder: true
  data: false
  has_marker: true
  marker_consumed: false
  bootstrapped: false
  running: false
  healthy: false
  position: null
  port_taken: ''
  wsrep: null
  transfer: ''
  exited_containers: []
