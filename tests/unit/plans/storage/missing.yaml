case: no such disk
observed:
  sw1: {device: /dev/sdz, size: 0}
error: WorldError
says: ["the second disk was not found", "sw1", "/dev/sdz", "docker_disk"]
