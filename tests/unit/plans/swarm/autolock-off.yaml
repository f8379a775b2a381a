case: autolock that swarmbook enabled is disabled when the parameter is unset
params: {nodes: [sw1], swarm_managers: 1}
observed:
  id: swarm1
  autolock: true
  unlock_key_saved: true
  local: {sw1: [active, a]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
changes:
  - {host: cluster, action: autolock, things: ["off"]}
