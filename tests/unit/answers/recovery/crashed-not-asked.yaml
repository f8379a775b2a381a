case: a crashed member that is not running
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
gives: {data: true, position: null, clean: false, unreadable: false, view: 3}
