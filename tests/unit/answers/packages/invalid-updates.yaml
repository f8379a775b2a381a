case: an invalid update count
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
   7; id
refused: true
