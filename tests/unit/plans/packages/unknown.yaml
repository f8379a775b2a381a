case: an unsupported system
observed:
  sw1: {release: {ID: alpine, VERSION_ID: 3.20.1, PRETTY_NAME: Alpine Linux v3.20}}
  sw2: {release: {}}
error: WorldError
says: ["sw1", "Alpine Linux v3.20", "Ubuntu 22.04"]
