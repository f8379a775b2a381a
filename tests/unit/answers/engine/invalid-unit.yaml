case: a unit that is not valid base64
probe: swarmbook.components.engine.probe:ENGINE
answer: |
  os
   ID=debian
   VERSION_ID="13"
  unread
  resolver
   nameserver 10.9.8.7
  resolved
  version
   26.1.5+dfsg1
  active
   active
  enabled
   enabled
  unit
   %%%
  started
  settings
  drop_in
  certificate
  authority
  key
  info
  under
   ext4
refused: true
