case: reducing the number of managers requires swarmbook scale
params: {swarm_managers: 1}
observed:
  id: swarm1
  local: {sw1: [active, a], sw2: [active, b], sw3: [active, c]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
    b: {hostname: sw2, role: manager, manager: reachable, labels: {name: sw2}}
    c: {hostname: sw3, role: manager, manager: reachable, labels: {name: sw3}}
error: WorldError
says: ["sw2: manager", "swarm_managers", "swarmbook scale PARAMS"]
