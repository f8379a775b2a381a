case: a state transfer had begun, and its member has started again since
probe: swarmbook.phases.recovery.probe:standing_on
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
gives: {data: false, position: null, broken_off: true, view: 3}
