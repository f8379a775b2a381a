case: the first member has data, but no bootstrap record from swarmbook
observed:
  members: {sw1: {data: true, position: "u1:9"}, sw2: {}}
error: WorldError
code: nobody-serves
says: ["sw1: u1:9", "swarmbook recover PARAMS"]
