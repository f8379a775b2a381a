case: files were written, and a run was killed before it restarted the engine
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted, unloaded_changes: [/etc/docker/swarmbook/cert.pem]}
changes:
  - {host: sw1, action: restart, because: "an earlier run changed its settings, but stopped before the restart"}
