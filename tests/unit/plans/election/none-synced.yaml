case: no member is Synced
observed:
  sw1: {state: Initialized}
  sw2: {state: Initialized}
error: WorldError
says: ["sw1: Initialized", "swarmbook run PARAMS --from 07"]
