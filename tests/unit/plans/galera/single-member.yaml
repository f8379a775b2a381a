case: a member of release 0.1.0 has no list of members yet
params: {nodes: [sw1], swarm_managers: 1}
observed:
  members:
    sw1: {serves: true, member_list: []}
changes:
  - {host: sw1, action: list-members, things: [/var/lib/docker/volumes/galera-data/_data, galera-sw1]}
