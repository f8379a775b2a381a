case: an engine that swarmbook never set up is already in a swarm
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, swarm: active}
error: ForeignData
code: engine-in-a-swarm
says: ["sw1", "docker swarm leave --force"]
