case: an interrupted state transfer
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
   data
   transfer
  state
   uuid 11111111-2222-3333-4444-555555555555
   seqno 12
  view
   0
gives: {data: true, position: null, transfer_interrupted: true}
