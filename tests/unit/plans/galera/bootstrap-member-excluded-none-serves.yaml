case: the bootstrap member is excluded, and no other member has data or serves; no second cluster is bootstrapped
params: {nodes: [sw2, sw3], swarm_managers: 2, without: [sw1]}
observed:
  left_out: [sw1]
  members: {sw2: {spec: wanted}, sw3: {spec: wanted}}
error: WorldError
code: nobody-serves
says: ["sw2", "sw3", "swarmbook recover PARAMS"]
