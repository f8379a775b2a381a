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
  mark: false
  used: false
  bootstrapped: false
  running: false
  healthy: false
  position: null
  port_taken: ''
  wsrep: null
  transfer: ''
  ended: []
