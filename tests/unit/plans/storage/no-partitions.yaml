case: LVM on a device without partition support
params: {storage_layout: lvm-xfs}
observed:
  sw1: {ignores_partitions: true}
error: WorldError
says: ["sw1: /dev/disk/second", "losetup --partscan", "storage_layout: btrfs"]
