case: options that appear only on the running process's command line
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
   W1NlcnZpY2VdCkV4ZWNTdGFydD0vdXNyL3NiaW4vZG9ja2VyZCAkRE9DS0VSX09QVFMK
  started
   L3Vzci9zYmluL2RvY2tlcmQALS1saXZlLXJlc3RvcmUALUQA
  settings
  drop_in
  certificate
  authority
  key
  info
  under
   ext4
gives:
  start_line: /usr/sbin/dockerd $DOCKER_OPTS
  options: [debug, live-restore]
