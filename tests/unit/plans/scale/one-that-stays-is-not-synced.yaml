case: a remaining member is a donor
params:
  nodes: [sw1, sw2, sw3]
  swarm_managers: 3
observed:
  swarm: {sw1: manager server, sw2: manager server, sw3: manager server, sw4: worker client, sw5: worker client}
  members: {sw1: Synced, sw2: Donor/Desynced, sw3: Synced, sw4: Synced, sw5: Synced}
  leaving: [sw4, sw5]
error: WorldError
code: members-not-synced
says: ["sw2: Donor/Desynced", "swarmbook scale PARAMS"]
