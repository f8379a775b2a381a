case: the bootstrap record exists, but the data is missing
observed:
  members: {sw1: {bootstrapped: true, marker_consumed: true}, sw2: {}}
error: WorldError
code: nobody-serves
says: ["swarmbook recover PARAMS"]
