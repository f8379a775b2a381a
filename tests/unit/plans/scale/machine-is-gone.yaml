case: the machine no longer exists, but its entries do
params:
  nodes: [sw1, sw2, sw3]
  swarm_managers: 3
observed:
  swarm: {sw1: manager server, sw2: manager server, sw3: manager server, sw4: worker client}
  members: {sw1: Synced, sw2: Synced, sw3: Synced, sw4: ''}
  leaving: [sw4]
  missing_machines: [sw4]
changes:
- host: sw4
  action: remove-member
  things: [galera_sw4]
- host: sw4
  action: leave-consul
  things: [client]
- host: sw4
  action: forget
  things: [id-sw4, worker]
- {host: sw4, action: unlist}
