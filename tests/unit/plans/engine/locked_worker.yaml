case: a worker that asks for the unlock key is refused by the plan already
params: {swarm_managers: 1}
observed:
  sw2: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted, swarm: locked}
error: WorldError
says: ["sw2 requested the swarm's unlock key", "treat sw2 as compromised", "--without sw2"]
