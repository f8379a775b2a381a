case: fstab mounts another disk there beside ours; that line is its owner's
observed:
  sw1: {content: LVM lv:data btrfs:docker, done: "noatime", entered: UUID=u-8 defaults}
error: ForeignData
says: ["that swarmbook did not create"]
