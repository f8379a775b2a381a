case: a previously excluded node is back and accepts tasks again; a manually drained node stays drained
params: {nodes: [sw1, sw2, sw3], swarm_managers: 1}
observed:
  id: swarm1
  local: {sw1: [active, a], sw2: [active, b], sw3: [active, c]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
    b: {hostname: sw2, role: worker, availability: drain, labels: {name: sw2, swarmbook.left-out: "yes"}}
    c: {hostname: sw3, role: worker, availability: drain, labels: {name: sw3}}
changes:
  - {host: sw2, action: take-back, things: [b]}
