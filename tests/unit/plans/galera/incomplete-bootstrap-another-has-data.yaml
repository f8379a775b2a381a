case: an incomplete bootstrap is not repeated if another member has data
observed:
  members: {sw1: {data: true, marker_consumed: true}, sw2: {data: true, position: "u1:57"}}
error: WorldError
code: nobody-serves
says: ["swarmbook recover PARAMS"]
