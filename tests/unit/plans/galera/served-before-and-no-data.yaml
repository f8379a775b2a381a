case: the disks of a database that has served are not mounted; no empty database replaces it
observed:
  has_served: true
  members: {sw1: {folder: false}, sw2: {folder: false}, sw3: {folder: false}}
error: WorldError
code: nobody-serves
says: ["swarmbook restore PARAMS", "positions.json"]
