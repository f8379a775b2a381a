case: autolock that the user enabled manually, with a key kept elsewhere, stays on
params: {nodes: [sw1], swarm_managers: 1}
observed:
  id: swarm1
  autolock: true
  local: {sw1: [active, a]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
changes: []
