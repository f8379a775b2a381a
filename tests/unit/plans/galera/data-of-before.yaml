case: data on the first member, and no record of a bootstrap of ours
observed:
  members: {sw1: {data: true, position: "u1:9"}, sw2: {}}
error: WorldError
says: ["a new cluster was not bootstrapped", "sw1: u1:9"]
