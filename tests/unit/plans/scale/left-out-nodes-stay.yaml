case: a node that is excluded from the run is not removed
params:
  nodes: [sw1, sw2]
  swarm_managers: 1
  without: [sw3]
observed:
  swarm: {sw1: manager server, sw2: worker client, sw3: manager server}
  members: {sw1: Synced, sw2: Synced, sw3: Synced}
changes: []
