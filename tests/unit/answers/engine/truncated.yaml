case: an answer that was cut off
probe: swarmbook.components.engine.probe:ENGINE
answer: |-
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
   ababababababababababababababababababababababababababababab
refused: true
