case: the bootstrap record exists, but the data is missing
observed:
  members: {sw1: {bootstrapped: true, marker_consumed: true}, sw2: {}}
error: WorldError
says: ["a new cluster was not bootstrapped"]
