case: the bootstrap failed and galera_nodes was reordered; the original node sets its data aside and bootstraps again
params: {galera_nodes: [sw2, sw1]}
observed:
  members:
    sw2:
    sw1: {data: true, marker_consumed: true}
changes:
  - {host: sw1, action: set-aside, things: [/var/lib/docker/volumes/galera-data/_data]}
  - {host: sw1, action: bootstrap}
  - {host: sw2, action: join-cluster}
