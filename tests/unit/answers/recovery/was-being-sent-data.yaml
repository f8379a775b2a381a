case: the member restarted during a state transfer
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
  state
  view
   3
  running
   aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  position
  wsrep
gives: {data: false, position: null, transfer_interrupted: true, view: 3}
