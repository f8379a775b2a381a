case: a state transfer replaced the data after the member had recorded its position
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
  state
  view
  before
   11111111-2222-3333-4444-555555555555:40
gives: {data: false, position: null, transfer_interrupted: true, position_before_transfer: {uuid: 11111111-2222-3333-4444-555555555555, seqno: 40}}
