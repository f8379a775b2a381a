case: a manually set heartbeat is kept
params: {nodes: [sw1], swarm_managers: 1}
observed:
  id: swarm1
  heartbeat_s: 4
  local: {sw1: [active, a]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
changes: []
