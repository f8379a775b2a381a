case: 'a bootstrap that was killed: the mark is used up, it was not completed, data lie there'
probe: swarmbook.components.galera.probe:found_on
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
  mark: false
  used: true
  bootstrapped: false
  running: false
  healthy: false
  position: null
  port_taken: ''
  wsrep: null
  transfer: ''
  ended: []
