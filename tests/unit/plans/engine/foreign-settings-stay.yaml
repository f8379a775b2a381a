case: foreign keys in daemon.json are not a difference
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: {but: {data-root: /var/lib/docker, labels: [rack=7]}}}
changes: []
