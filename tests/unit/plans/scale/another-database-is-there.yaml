case: a node that leaves has a member of another database
params:
  nodes: [sw1, sw2, sw3]
  swarm_managers: 3
observed:
  swarm: {sw1: manager server, sw2: manager server, sw3: manager server, sw4: worker client, sw5: worker client}
  members: {sw1: Synced, sw2: Synced, sw3: Synced, sw4: Synced, sw5: Synced}
  leaving: [sw4, sw5]
  other_databases:
    sw5: [orders]
error: WorldError
says: ["orders_sw5", "galera_nodes", "swarmbook scale OTHER_FILE"]
