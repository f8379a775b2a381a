case: no engine is installed
probe: swarmbook.components.engine.probe:ENGINE
answer: |
  os
   ID=debian
   VERSION_ID="13"
   PRETTY_NAME="Debian GNU/Linux 13 (trixie)"
  version
  active
   inactive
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
   nameserver 127.0.0.11
  info
  under
   ext4
gives:
  version: ''
  active: false
  enabled: false
  start_line: ''
  settings: ''
  driver: ''
  labels: []
  data_filesystem: [ext4]
