case: a daemon.json that is not JSON is left alone
observed:
  sw1: {version: "26.1", active: true, enabled: true, start_line: /usr/sbin/dockerd, drop_in: wanted, certificate: wanted, settings: "{,}"}
error: WorldError
code: engine-settings-not-read
says: ["sw1: /etc/docker/daemon.json", "swarmbook ssh sw1"]
