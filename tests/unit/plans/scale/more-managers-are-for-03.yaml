case: additional managers are promoted by phase 03
params:
  nodes: [sw1, sw2, sw3]
  swarm_managers: 3
observed:
  swarm: {sw1: manager server, sw2: worker client, sw3: worker client}
  members: {sw1: Synced, sw2: Synced, sw3: Synced}
changes: []
