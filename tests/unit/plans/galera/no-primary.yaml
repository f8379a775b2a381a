case: members run with data, but none is Primary; they may still reconnect, so none is bootstrapped
observed:
  members:
    sw1: {serves: true, data: true, wsrep: {state: Initialized, component: non-Primary}, position: "u1:-1"}
    sw2: {serves: true, data: true, wsrep: {state: Initialized, component: non-Primary}, position: "u1:-1"}
changes:
  - {host: cluster, action: reunite, things: ['60']}
  - {host: sw1, action: await-member}
  - {host: sw2, action: await-member}
