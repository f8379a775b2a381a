case: a locked manager is unlocked; a manager that also needs a restart is unlocked afterwards
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted, swarm: locked}
  sw2: {version: "26.1", active: true, enabled: false, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted, swarm: locked}
changes:
  - {host: sw1, action: unlock}
  - {host: sw2, action: enable}
  - {host: sw2, action: restart}
