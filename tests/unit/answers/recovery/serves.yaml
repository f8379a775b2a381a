case: a serving member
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
   {"state_comment": "Synced", "state": 4, "cluster_size": 1, "cluster_status": "Primary", "cluster_state_uuid": "11111111-2222-3333-4444-555555555555", "ready": true, "connected": true, "last_committed": 77}
gives: {serves: true, running_non_primary: false, position: {uuid: 11111111-2222-3333-4444-555555555555, seqno: 77}}
