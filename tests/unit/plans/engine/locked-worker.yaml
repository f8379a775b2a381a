case: a worker that requests the unlock key is refused during planning
params: {swarm_managers: 1}
observed:
  sw2: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted, swarm: locked}
error: WorldError
says: ["unlock key", "--without sw2"]
