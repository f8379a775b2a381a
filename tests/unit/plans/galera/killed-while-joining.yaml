case: killed while the second member was receiving its data
observed:
  members:
    sw1: {serves: true, marker_consumed: true}
    sw2: {data: true, spec: wanted, running: true, wsrep: {state: Joining}}
    sw3:
changes:
  - {host: sw2, action: await-member}
  - {host: sw3, action: join-cluster}
