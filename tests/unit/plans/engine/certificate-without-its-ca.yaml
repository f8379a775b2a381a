case: the CA file was removed, so the engine would not start again
observed:
  sw1: {version: 26.1.5, active: true, enabled: true, start_line: /usr/sbin/dockerd, settings: wanted, drop_in: wanted, certificate: wanted, authority: ""}
changes:
  - {host: sw1, action: certificate, things: [sw1, 10.9.0.1], because: its key or CA does not match}
  - {host: sw1, action: restart}
