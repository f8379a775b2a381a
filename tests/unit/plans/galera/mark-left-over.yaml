case: the marker of a bootstrap that failed before deployment is replaced
observed:
  members:
    sw1: {has_marker: true}
    sw2:
changes:
  - {host: sw1, action: withdraw-mark, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw1, action: bootstrap}
  - {host: sw2, action: join-cluster}
