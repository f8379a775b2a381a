case: a member with data, and the data that an earlier restore replaced
probe: swarmbook.phases.restore.probe:data_directory_probe
arguments:
- params: {}
- sw1
answer: |-
  there
   folder
   data
   founded
  mark
  databases
   mysql
   app
  replaced
   2
   11
  free
   1000000
  running
   aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
gives: {folder: true, data: true, bootstrapped: true, restore_marker: "", databases: [app, mysql], replaced: 11, free: 1000000, running: true, replayed_to: ""}
