case: a leftover marker on a joining node does not bootstrap a second cluster
observed:
  members:
    sw1: {serves: true, marker_consumed: true}
    sw2: {has_marker: true}
changes:
  - {host: sw2, action: withdraw-mark, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw2, action: join-cluster}
