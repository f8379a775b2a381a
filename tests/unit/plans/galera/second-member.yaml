case: the first member's list of members is updated before the second member joins
params: {nodes: [sw1, sw2], swarm_managers: 1}
observed:
  members:
    sw1: {serves: true, member_list: [galera-sw1]}
    sw2: {}
changes:
  - {host: sw1, action: list-members, things: [/var/lib/docker/volumes/galera-data/_data, galera-sw1, galera-sw2]}
  - {host: sw2, action: join-cluster}
