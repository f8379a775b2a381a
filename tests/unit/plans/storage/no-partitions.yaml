case: LVM on a device of which the kernel reads no partitions
params: {storage_layout: lvm-xfs}
observed:
  sw1: {bare: true}
error: WorldError
says: ["cannot read partitions on /dev/disk/second", "storage_layout: btrfs"]
