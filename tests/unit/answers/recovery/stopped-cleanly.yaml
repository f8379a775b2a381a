case: the last member to stop cleanly
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
   data
  state
   uuid 11111111-2222-3333-4444-555555555555
   seqno 41
  view
gives: {data: true, position: {uuid: 11111111-2222-3333-4444-555555555555, seqno: 41}, clean: true, broken_off: false, serves: false, survives: false, view: 0, reached: true}
