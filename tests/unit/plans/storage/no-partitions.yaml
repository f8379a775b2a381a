case: LVM on a device without partition support
params: {storage_layout: lvm-xfs}
observed:
  sw1: {ignores_partitions: true}
error: WorldError
says: ["cannot read partitions on /dev/disk/second", "storage_layout: btrfs"]
