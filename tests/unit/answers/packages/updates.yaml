case: seven updates, according to package lists that are a minute old
probe: swarmbook.phases.post_provision.software:system_probe
arguments:
- params: {system_update: true}
answer: |
  os
   ID=debian
   VERSION_ID="13"
  installed
   btrfs-progs
   ca-certificates
  updates
   7
  lists
   1000000000
  now
   1000000060
gives: {updates: 7, lists_age: 60}
