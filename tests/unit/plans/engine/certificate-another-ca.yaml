case: a certificate from another CA is replaced, on that node only
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: another ca, settings: wanted}
  sw2: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: wanted}
changes:
  - {host: sw1, action: certificate, things: [sw1, 10.9.0.1], because: signed by another CA}
  - {host: sw1, action: restart}
