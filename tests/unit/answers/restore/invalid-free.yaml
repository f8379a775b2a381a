case: a non-numeric size
probe: swarmbook.phases.restore.probe:data_directory_probe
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
