case: an excluded node is drained; a manually drained node is left alone
params: {nodes: [sw1, sw2], swarm_managers: 1, without: [sw3, sw4]}
observed:
  id: swarm1
  local: {sw1: [active, a], sw2: [active, b]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
    b: {hostname: sw2, role: worker, labels: {name: sw2}}
    c: {hostname: sw3, role: worker, state: down, labels: {name: sw3}}
    d: {hostname: sw4, role: worker, state: down, availability: drain, labels: {name: sw4}}
changes:
  - {host: sw3, action: leave-out, things: [c]}
