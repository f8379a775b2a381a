case: a swarm that was formed and labelled by hand, as notebook 03 shows, is used
params: {nodes: [sw1], swarm_managers: 1}
observed:
  id: swarm1
  local: {sw1: [active, a]}
  foreign: [sw1]
  members:
    a: {hostname: sw1, role: manager, manager: leader, labels: {name: sw1}}
changes:
  - {host: sw1, action: record-swarm}
