case: a crashed member that has recovered its position from InnoDB and is waiting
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
   11111111-2222-3333-4444-555555555555:57 recovered
  wsrep
gives: {data: true, position: {uuid: 11111111-2222-3333-4444-555555555555, seqno: 57}, clean: false, unreadable: false, view: 3}
