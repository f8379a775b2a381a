case: a killed run removed the member, the agent and the node, but not the machine
params:
  nodes: [sw1, sw2, sw3]
  swarm_managers: 3
observed:
  swarm: {sw1: manager server, sw2: manager server, sw3: manager server}
  members: {sw1: Synced, sw2: Synced, sw3: Synced}
  leaving: [sw4]
  resources:
    sw4: [machine sw4]
changes:
- host: sw4
  action: remove
  things: [machine sw4]
  word: CANCEL
- {host: sw4, action: unlist}
