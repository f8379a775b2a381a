case: a stopped engine has the state of a foreign swarm
observed:
  sw1: {version: "26.1", start_line: /usr/sbin/dockerd, foreign_swarm: true}
error: ForeignData
says: [sw1, "docker swarm leave --force"]
