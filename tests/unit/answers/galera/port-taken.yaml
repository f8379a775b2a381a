case: another process listens on the member's port
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
  ended
  port
   LISTEN 0 80 0.0.0.0:3306 0.0.0.0:* users:(("mysqld",pid=9,fd=4))
gives:
  folder: false
  data: false
  has_marker: false
  marker_consumed: false
  bootstrapped: false
  running: false
  healthy: false
  position: null
  port_taken: LISTEN 0 80 0.0.0.0:3306 0.0.0.0:* users:(("mysqld",pid=9,fd=4))
  wsrep: null
  transfer: ''
  exited_containers: []
