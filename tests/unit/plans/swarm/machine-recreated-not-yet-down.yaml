case: a recreated manager rejoins after its old entry is removed, even if the swarm does not report it as down yet
observed:
  id: swarm1
  local: {sw1: [active, a], sw2: [inactive, ""], sw3: [active, c]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
    b: {hostname: sw2, role: manager, manager: reachable, labels: {name: sw2}}
    c: {hostname: sw3, role: manager, manager: reachable, labels: {name: sw3}}
changes:
  - {host: sw2, action: forget, things: [b, manager]}
  - {host: sw2, action: join-swarm, things: [manager]}
  - {host: sw2, action: label, things: [name=sw2]}
