case: fstab has a foreign entry for the mount point next to swarmbook's entry
observed:
  sw1: {content: LVM lv:data btrfs:docker, done: "noatime", foreign_fstab_entry: UUID=u-8 defaults}
error: ForeignData
code: mount-point-taken
says: ["sw1: /etc/fstab"]
