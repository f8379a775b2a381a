case: a resolv.conf with trailing comments and tabs
probe: swarmbook.components.engine.probe:ENGINE
answer: |
  os
   ID=debian
   VERSION_ID="13"
  unread
  resolver
   # by hand
   nameserver 10.9.8.7 # google
   nameserver	10.9.8.8
   nameserver nonsense
  resolved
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
  nameservers: [10.9.8.7, 10.9.8.8]
  start_line: /usr/sbin/dockerd -H fd://
