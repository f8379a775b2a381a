case: the engine is configured but stopped
observed:
  sw1: {version: "26.1", enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted, active: false}
changes:
  - {host: sw1, action: start}
