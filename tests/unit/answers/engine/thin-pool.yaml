case: xfs without ftype, and a thin pool
probe: swarmbook.components.engine.probe:ENGINE
answer: |
  os
   ID=debian
   VERSION_ID="13"
   PRETTY_NAME="Debian GNU/Linux 13 (trixie)"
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
   eyJ0bHN2ZXJpZnkiOiB0cnVlfQo=
  drop_in
  certificate
  authority
  key
   abababababababababababababababababababababababababababababababab
  unread
  resolver
   nameserver 127.0.0.11
  info
   {"Driver": "overlay2", "Labels": ["dc=lab1"]}
  under
   xfs
   ftype=0
   pool
gives:
  data_filesystem: [xfs, ftype=0, pool]
