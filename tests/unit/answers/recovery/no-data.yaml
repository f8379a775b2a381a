case: no data at all
probe: swarmbook.phases.recovery.probe:member_state_probe
arguments:
- params: {}
- sw1
answer: |-
  there
  state
  view
gives: {data: false, position: null, transfer_interrupted: false, reachable: true}
