case: a restore was interrupted, and another member still has its data
observed:
  members: {sw1: {data: true, restored: 1a2b3c4d5e6f, position: "u9:0"}, sw2: {data: true, position: "u1:9"}}
error: WorldError
code: nobody-serves
says: ["sw2: u1:9", "swarmbook recover PARAMS"]
