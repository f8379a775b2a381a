case: fstab has another, currently unmounted disk at the mount point
observed:
  sw1: {foreign_fstab_entry: UUID=u-8 defaults}
error: ForeignData
code: mount-point-taken
says: ["sw1: /etc/fstab", "UUID=u-8 defaults"]
