case: the first member is empty, but another one has data
observed:
  members: {sw1: {}, sw2: {data: true, position: "u1:57"}}
error: WorldError
code: nobody-serves
says: ["sw2: u1:57", "swarmbook recover PARAMS"]
