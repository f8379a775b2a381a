case: the container runs, but its health check fails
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
   unhealthy
  log
  wsrep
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
