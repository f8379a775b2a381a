case: two empty disks
observed:
  sw1: {device: "", size: 0, candidates: ["/dev/disk/by-id/ata-B (1.0 TiB, empty)", "/dev/disk/by-id/ata-C (2.0 TiB, empty)"]}
error: WorldError
says: ["ata-B (1.0 TiB, empty)", "ata-C (2.0 TiB, empty)", docker_disk]
