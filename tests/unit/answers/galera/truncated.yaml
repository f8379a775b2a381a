case: an answer that was cut off
probe: swarmbook.components.galera.probe:member_probe
arguments:
- params: {}
- sw2
answer: |-
  there
   folder
   data
  position
   uuid 88c364e2-e9fd-11f1-b7bc-325049d6a10c
refused: true
