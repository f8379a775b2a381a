case: a stopped engine holds the state of its owner's swarm
observed:
  sw1: {version: "26.1", start_line: /usr/sbin/dockerd, foreign_swarm: true}
error: ForeignData
says: [sw1, "docker swarm leave --force"]
