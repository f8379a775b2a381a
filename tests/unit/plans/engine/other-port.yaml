case: the API port was changed
params: {docker_api_port: 12376}
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: "[Service]", certificate: wanted, settings: wanted}
changes:
  - {host: sw1, action: listen, things: [private address, '12376']}
  - {host: sw1, action: restart}
