case: wsrep status that is not valid JSON
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |-
  there
  ended
  port
  running
   healthy
  wsrep
   {"state_comment": "Syn
refused: true
