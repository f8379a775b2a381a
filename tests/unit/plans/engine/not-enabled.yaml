case: the engine would not start after a reboot
observed:
  sw1: {version: "26.1", active: true, enabled: false, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted}
changes:
  - {host: sw1, action: enable}
  - {host: sw1, action: restart}
