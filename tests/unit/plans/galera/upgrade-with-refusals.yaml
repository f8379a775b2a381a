case: an upgrade names what its refusals would stop
observed:
  members:
    sw1: {serves: true, spec: old, wsrep: {state: Synced, component: Primary, ready: true}}
    sw2: {serves: true, spec: wanted, wsrep: {state: Synced, component: Primary, ready: true}}
  deferral: the new refusals stay off
  refused_grants: GRANT will be refused for account a@%
changes:
  - {host: sw1, action: update-member, because: "the new refusals stay off; GRANT will be refused for account a@%"}
