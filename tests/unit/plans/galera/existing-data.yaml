case: the first member has data, but no bootstrap record from swarmbook
observed:
  members: {sw1: {data: true, position: "u1:9"}, sw2: {}}
error: WorldError
says: ["a new cluster was not bootstrapped", "sw1: u1:9"]
