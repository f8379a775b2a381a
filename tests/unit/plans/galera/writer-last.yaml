case: all members restart, the writer last, so that there is only one switchover
observed:
  members:
    sw1: {serves: true, spec: old, wsrep: {state: Synced, component: Primary, ready: true, writer: true}}
    sw2: {serves: true, spec: old}
    sw3: {serves: true, spec: old}
changes:
  - {host: sw2, action: update-member}
  - {host: sw3, action: update-member}
  - {host: sw1, action: update-member}
