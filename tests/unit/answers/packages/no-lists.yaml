case: no package lists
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
   0
  lists
  now
   1000000060
gives: {updates: 0, lists_age: null}
