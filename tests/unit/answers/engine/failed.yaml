case: the service has failed
probe: swarmbook.components.engine.probe:ENGINE
answer: |
  os
   ID=debian
   VERSION_ID="13"
   PRETTY_NAME="Debian GNU/Linux 13 (trixie)"
  version
   26.1.5+dfsg1
  active
   failed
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
  under
   btrfs
gives: {active: false, enabled: true, driver: ''}
