case: a certificate with other names is replaced, on that node only
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: other names, settings: wanted}
  sw2: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted}
changes:
  - {host: sw1, action: certificate, things: [sw1, 10.9.0.1], because: 'does not name 10.9.0.1, sw1'}
  - {host: sw1, action: restart}
