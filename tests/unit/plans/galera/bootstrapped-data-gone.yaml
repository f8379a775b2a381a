case: the record of the bootstrap is there, the data is gone
observed:
  members: {sw1: {bootstrapped: true, used: true}, sw2: {}}
error: WorldError
says: ["a new cluster was not bootstrapped"]
