case: autolock is enabled last, and again until the cluster's folder has the key
params: {nodes: [sw1, sw2], swarm_managers: 1, swarm_autolock: true}
observed:
  id: swarm1
  autolock: true
  local: {sw1: [active, a], sw2: [inactive, ""]}
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
changes:
  - {host: sw2, action: join-swarm, things: [worker]}
  - {host: sw2, action: label, things: [name=sw2]}
  - {host: cluster, action: autolock, things: ["on"]}
