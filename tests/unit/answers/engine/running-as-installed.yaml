case: the running engine is the installed version, and reports that version itself
probe: swarmbook.components.engine.probe:ENGINE
answer: |
  os
  version
   runs
  active
   active
  enabled
   enabled
  unit
  started
  settings
  drop_in
  certificate
  authority
  key
  unread
  resolver
  info
   {"Driver": "overlay2", "ServerVersion": "26.1.5+dfsg1"}
  under
   btrfs
gives:
  version: 26.1.5+dfsg1
  active: true
  enabled: true
  driver: overlay2
  data_filesystem: [btrfs]
