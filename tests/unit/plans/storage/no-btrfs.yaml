case: btrfs is requested, but the kernel lacks it
params: {storage_layout: lvm-btrfs}
observed:
  sw1: {kernel: [xfs, dm, thin]}
error: WorldError
says: ["sw1", "lvm-btrfs", "no btrfs", "storage_layout: lvm-xfs"]
