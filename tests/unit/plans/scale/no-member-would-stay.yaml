case: the remaining members have never joined
params:
  nodes: [sw1, sw2, sw3]
  swarm_managers: 3
  galera_nodes: [sw3]
observed:
  swarm: {sw1: manager server, sw2: manager server, sw3: manager server}
  members: {sw1: Synced, sw2: Synced}
error: WorldError
code: members-not-synced
says: ["where:    sw1, sw2", "actual:   none"]
