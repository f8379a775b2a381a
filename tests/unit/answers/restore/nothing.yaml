case: a node without data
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
   1000000
  running
gives: {folder: false, data: false, founded: false, mark: "", databases: [], replaced: 0, free: 1000000, running: false, reached: ""}
