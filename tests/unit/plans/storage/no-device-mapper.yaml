case: a layout with LVM where there is no device-mapper
params: {storage_layout: lvm-btrfs}
observed:
  sw1: {kernel: [btrfs, xfs]}
error: WorldError
says: ["sw1", "lvm-btrfs", "no device-mapper", "storage_layout: btrfs"]
