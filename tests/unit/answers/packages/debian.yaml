case: a Debian host; updates were not requested
probe: swarmbook.phases.post_provision.software:system_probe
arguments:
- params: {}
answer: |
  os
   ID=debian
   VERSION_ID="13"
  installed
   btrfs-progs
   ca-certificates
gives:
  release: {ID: debian, VERSION_ID: '13'}
  installed: [btrfs-progs, ca-certificates]
  updates: 0
  lists_age: null
