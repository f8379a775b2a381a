case: autolock is on, and its key is saved
params: {nodes: [sw1], swarm_managers: 1, swarm_autolock: true}
observed:
  id: swarm1
  autolock: true
  unlock_key_saved: true
  local: {sw1: [active, a]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
changes: []
