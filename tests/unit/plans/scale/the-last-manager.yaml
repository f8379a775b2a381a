case: none of the remaining managers is in the swarm yet
params:
  nodes: [sw8, sw9]
  swarm_managers: 1
observed:
  swarm: {sw1: manager server}
  leaving: [sw1]
error: WorldError
says: ["sw1", "where:    swarm", "swarmbook run PARAMS"]
