case: a multi-line ExecStart, and a foreign drop-in that overrides it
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
   W1NlcnZpY2VdCkV4ZWNTdGFydD0vdXNyL3NiaW4vZG9ja2VyZCBcCiAgLUggZmQ6Ly8gXAogIC0tZGVidWcK
   W1NlcnZpY2VdCkV4ZWNTdGFydD0KRXhlY1N0YXJ0PS91c3Ivc2Jpbi9kb2NrZXJkIFwKICAtSCBmZDovLyAtLWJpcCAxMC44OC4wLjEvMTYK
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
  start_line: /usr/sbin/dockerd  -H fd:// --bip 10.88.0.1/16
  options: [bip, hosts]
