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
