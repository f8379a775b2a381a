case: a cleanly stopped member with a saved position
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |
  there
   folder
   data
  position
   uuid 88c364e2-e9fd-11f1-b7bc-325049d6a10c
   seqno 57
  ended
  port
gives:
  folder: true
  data: true
  has_marker: false
  marker_consumed: false
  bootstrapped: false
  running: false
  healthy: false
  position: {uuid: 88c364e2-e9fd-11f1-b7bc-325049d6a10c, seqno: 57}
  port_taken: ''
  wsrep: null
  transfer: ''
  exited_containers: []
