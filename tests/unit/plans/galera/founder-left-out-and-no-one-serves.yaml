case: the founder is left out, and no other member has data or serves; no second cluster is founded beside what it holds
params: {nodes: [sw2, sw3], swarm_managers: 2, without: [sw1]}
observed:
  left_out: [sw1]
  members: {sw2: {spec: wanted}, sw3: {spec: wanted}}
error: WorldError
says: ["no member is serving", "sw2", "sw3"]
