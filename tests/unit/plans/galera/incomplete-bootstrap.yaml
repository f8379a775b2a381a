case: the bootstrap failed and no other member has data; the partial data is set aside
observed:
  members:
    sw1: {data: true, marker_consumed: true}
    sw2:
changes:
  - {host: sw1, action: set-aside, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw1, action: bootstrap}
  - {host: sw2, action: join-cluster}
