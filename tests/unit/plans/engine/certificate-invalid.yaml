case: an invalid certificate is replaced, on that node only
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: nonsense, settings: wanted}
  sw2: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted}
changes:
  - {host: sw1, action: certificate, things: [sw1, 10.9.0.1], because: not a certificate of this CA}
  - {host: sw1, action: restart}
