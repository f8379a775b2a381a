case: killed after bootstrapping from a snapshot, before the restore marker was removed
observed:
  members: {sw1: {serves: true, restored: 1a2b3c4d5e6f}, sw2: {serves: true}}
changes:
  - {host: sw1, action: withdraw-mark, things: [/var/lib/docker/volumes/galera-data/_data]}
