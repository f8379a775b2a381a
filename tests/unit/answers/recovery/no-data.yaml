case: no data at all
probe: swarmbook.phases.recovery.probe:standing_on
arguments:
- params: {}
- sw1
answer: |-
  there
  state
  view
gives: {data: false, position: null, broken_off: false, reached: true}
