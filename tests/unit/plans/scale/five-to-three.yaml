case: two workers with a member leave
params:
  nodes: [sw1, sw2, sw3]
  swarm_managers: 3
observed:
  swarm: {sw1: manager server, sw2: manager server, sw3: manager server, sw4: worker client, sw5: worker client}
  members: {sw1: Synced, sw2: Synced, sw3: Synced, sw4: Synced, sw5: Synced}
  leaving: [sw4, sw5]
  resources:
    sw4: [machine sw4, disk d4]
    sw5: [machine sw5]
  secrets: [galera-sw4-key-pem-0123456789]
changes:
- host: sw4
  action: remove-member
  things: [galera_sw4]
- host: sw5
  action: remove-member
  things: [galera_sw5]
- host: sw4
  action: leave-consul
  things: [client]
- host: sw5
  action: leave-consul
  things: [client]
- {host: sw4, action: leave-swarm}
- host: sw4
  action: forget
  things: [id-sw4, worker]
- {host: sw5, action: leave-swarm}
- host: sw5
  action: forget
  things: [id-sw5, worker]
- host: cluster
  action: remove-secrets
  things: [galera-sw4-key-pem-0123456789]
- host: sw4
  action: remove
  things: [machine sw4]
  word: CANCEL
- host: sw4
  action: remove
  things: [disk d4]
  word: CANCEL
- host: sw5
  action: remove
  things: [machine sw5]
  word: CANCEL
- {host: sw4, action: unlist}
- {host: sw5, action: unlist}
