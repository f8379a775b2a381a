case: an invalid UUID
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
   data
  state
   uuid ; rm -rf /
   seqno 3
  view
   0
refused: true
