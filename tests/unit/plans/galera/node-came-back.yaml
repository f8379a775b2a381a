case: one of two members is restarting, and the other has lost quorum
observed:
  members:
    sw1: {data: true, marker_consumed: true, bootstrapped: true, spec: wanted, running: true, wsrep: {state: Initialized, component: non-Primary}, position: "u1:-1"}
    sw2: {data: true, spec: wanted, running: true, position: "00000000-0000-0000-0000-000000000000:-1"}
    sw3:
changes:
  - {host: cluster, action: reunite, things: ['60']}
  - {host: sw1, action: await-member}
  - {host: sw2, action: await-member}
  - {host: sw3, action: join-cluster}
