case: InnoDB has a cluster UUID that grastate.dat does not name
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
   0
  running
   aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  position
   99999999-2222-3333-4444-555555555555:57 recovered
  wsrep
gives: {data: true, position: null}
