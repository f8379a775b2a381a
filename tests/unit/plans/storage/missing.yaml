case: no such disk
observed:
  sw1: {device: /dev/sdz, size: 0}
error: WorldError
says: ["/dev/sdz", "swarmbook ssh sw1 lsblk", "docker_disk"]
