case: a worker is promoted before a manager leaves
params:
  nodes: [sw2, sw3, sw4]
  swarm_managers: 3
observed:
  swarm: {sw1: manager server, sw2: manager server, sw3: manager server, sw4: worker client}
  members: {sw1: Synced, sw2: Synced, sw3: Synced, sw4: Synced}
  leaving: [sw1]
  resources:
    sw1: [machine sw1]
changes:
- {host: sw4, action: promote}
- host: sw1
  action: remove-member
  things: [galera_sw1]
- host: sw1
  action: leave-consul
  things: [server]
- {host: sw1, action: demote}
- {host: sw1, action: leave-swarm}
- host: sw1
  action: forget
  things: [id-sw1, worker]
- host: sw1
  action: remove
  things: [machine sw1]
  word: CANCEL
- {host: sw1, action: unlist}
