case: a layout with LVM where there is no device-mapper
params: {storage_layout: lvm-btrfs}
observed:
  sw1: {kernel: [btrfs, xfs]}
error: WorldError
says: ["the kernel of sw1 does not support the layout lvm-btrfs", no device-mapper, "storage_layout: btrfs"]
