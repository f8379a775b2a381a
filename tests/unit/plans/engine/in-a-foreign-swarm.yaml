case: an engine that swarmbook never set up is already in a swarm
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, swarm: active}
error: ForeignData
says: ["sw1 is in a swarm that swarmbook did not create", "docker swarm leave --force"]
