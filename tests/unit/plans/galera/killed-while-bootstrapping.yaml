case: killed while the first member was bootstrapping; the bootstrap continues
observed:
  members:
    sw1: {data: true, marker_consumed: true, spec: wanted, running: true}
    sw2:
changes:
  - {host: sw1, action: await-first, because: its bootstrap is in progress}
  - {host: sw2, action: join-cluster}
