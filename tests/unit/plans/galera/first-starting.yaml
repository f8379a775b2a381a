case: only the first member is back after a restart
observed:
  members:
    sw1: {data: true, marker_consumed: true, bootstrapped: true, spec: wanted, running: true}
    sw2:
changes:
  - {host: sw1, action: await-first}
  - {host: sw2, action: join-cluster}
