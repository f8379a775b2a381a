case: Debian 12's engine cannot deploy the stack files
observed:
  sw1: {version: "20.10.24+dfsg1", active: true, enabled: true, start_line: /usr/sbin/dockerd}
error: WorldError
says: [sw1, "20.10.24", "docker_source: docker"]
