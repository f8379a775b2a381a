case: a member with data, and what an earlier restore has replaced
probe: swarmbook.phases.restore.probe:place_on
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
gives: {folder: true, data: true, founded: true, mark: "", databases: [app, mysql], replaced: 11, free: 1000000, running: true, reached: ""}
