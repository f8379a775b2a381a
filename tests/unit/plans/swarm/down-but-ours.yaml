case: a node that is briefly reported as down is not removed
observed:
  id: swarm1
  local: {sw1: [active, a], sw2: [active, b], sw3: [active, c]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
    b: {hostname: sw2, role: manager, manager: unreachable, state: down, labels: {name: sw2}}
    c: {hostname: sw3, role: manager, manager: reachable, labels: {name: sw3}}
    z: {hostname: guest, role: worker, state: down}
changes:
  - {host: sw2, action: await-node, because: down}
