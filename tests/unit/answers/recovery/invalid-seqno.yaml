case: a non-numeric seqno
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
   data
  state
   uuid 11111111-2222-3333-4444-555555555555
   seqno 3; id
  view
   0
refused: true
