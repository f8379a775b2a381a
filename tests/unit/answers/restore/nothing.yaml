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
gives: {folder: false, data: false, bootstrapped: false, restore_marker: "", databases: [], replaced: 0, free: 1000000, running: false, replayed_to: ""}
