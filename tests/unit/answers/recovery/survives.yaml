case: the server runs, but has lost the other members
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
   data
  state
   uuid 11111111-2222-3333-4444-555555555555
   seqno -1
  view
   3
  running
   aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  position
   11111111-2222-3333-4444-555555555555:40 clean
  wsrep
   {"state_comment": "Initialized", "state": 0, "cluster_size": 1, "cluster_status": "non-Primary", "cluster_state_uuid": "11111111-2222-3333-4444-555555555555", "ready": false, "connected": true, "last_committed": 77}
gives: {running_non_primary: true, serves: false, position: {uuid: 11111111-2222-3333-4444-555555555555, seqno: 77}}
