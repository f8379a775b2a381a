case: the provider reports no second disk, and no empty disk exists for the requested layout
params: {storage_layout: btrfs}
observed:
  sw1: {device: "", size: 0, dispensable: true, candidates: ["/dev/disk/by-id/ata-A (20 GiB, system disk)"]}
error: WorldError
says: ["sw1", "ata-A (20 GiB, system disk)", "docker_disk", "/dev/disk/by-id"]
