case: systemd's stub resolver and its upstream servers
probe: swarmbook.components.engine.probe:ENGINE
answer: |
  os
   ID=debian
   VERSION_ID="13"
  unread
  resolver
   nameserver 127.0.0.53
  resolved
   nameserver 10.9.8.7
  version
   26.1.5+dfsg1
  active
   active
  enabled
   enabled
  unit
   W1NlcnZpY2VdCkV4ZWNTdGFydD0vdXNyL3NiaW4vZG9ja2VyZCAtSCBmZDovLwo=
  started
  settings
  drop_in
  certificate
  authority
  key
  info
  under
   ext4
gives:
  nameservers: [127.0.0.53, 10.9.8.7]
