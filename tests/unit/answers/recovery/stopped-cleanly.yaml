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
gives: {data: true, position: {uuid: 11111111-2222-3333-4444-555555555555, seqno: 41}, clean: true, transfer_interrupted: false, serves: false, running_non_primary: false, view: 0, reachable: true}
