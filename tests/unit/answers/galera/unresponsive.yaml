case: the container runs, but the server does not respond
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
   folder
   data
  ended
  port
  running
   starting
  log
  wsrep
   {"error": "no answer within 5 s"}
gives:
  folder: true
  data: true
  has_marker: false
  marker_consumed: false
  bootstrapped: false
  running: true
  healthy: false
  position: null
  port_taken: ''
  wsrep: null
  transfer: ''
  exited_containers: []
