case: the cluster matches the parameters
params:
  nodes: [sw1, sw2, sw3, sw4, sw5]
  swarm_managers: 3
observed:
  swarm: {sw1: manager server, sw2: manager server, sw3: manager server, sw4: worker client, sw5: worker client}
  members: {sw1: Synced, sw2: Synced, sw3: Synced, sw4: Synced, sw5: Synced}
changes: []
