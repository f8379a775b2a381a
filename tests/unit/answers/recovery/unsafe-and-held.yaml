case: a crash during a schema change; the supervisor has read InnoDB's position and is on hold
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
   data
  state
   uuid 00000000-0000-0000-0000-000000000000
   seqno -1
  view
   3
  report
   {"state": "waiting", "condition": "unsafe", "position": "11111111-2222-3333-4444-555555555555:57", "why": "swarmbook recover is comparing the members"}
gives: {data: true, position: {uuid: 11111111-2222-3333-4444-555555555555, seqno: 57}, unsafe: true, held: true, supervised: true, transfer_interrupted: false}
