case: a different swarmbook layout is not overwritten
params: {storage_layout: lvm-xfs}
observed:
  sw1: {content: LVM lv:data btrfs:docker, done: "noatime"}
error: ForeignData
says: ["lvm-xfs", "lvm-btrfs, mounted at /var/lib/docker", "storage_layout: auto", "undo_storage: true", "wipe_disks: [sw1]"]
