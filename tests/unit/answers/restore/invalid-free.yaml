case: a non-numeric size
probe: swarmbook.phases.restore.probe:place_on
arguments:
- params: {}
- sw1
answer: |-
  there
  mark
  databases
  replaced
  free
   plenty
  running
refused: true
