case: a running engine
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
   /etc/docker/swarmbook/cert.pem
  resolver
   nameserver 127.0.0.11
  info
   {"Driver": "overlay2", "Labels": ["dc=lab1"]}
  under
   btrfs
gives:
  version: 26.1.5+dfsg1
  active: true
  enabled: true
  start_line: /usr/sbin/dockerd -H fd://
  settings: '{"tlsverify": true}

    '
  drop_in: ''
  key: abababababababababababababababababababababababababababababababab
  nameservers: [127.0.0.11]
  driver: overlay2
  labels: [dc=lab1]
  data_filesystem: [btrfs]
  unloaded_changes: [/etc/docker/swarmbook/cert.pem]
  release: {ID: debian, VERSION_ID: '13', PRETTY_NAME: Debian GNU/Linux 13 (trixie)}
