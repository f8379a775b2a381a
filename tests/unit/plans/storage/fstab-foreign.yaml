case: fstab has another, currently unmounted disk at the mount point
observed:
  sw1: {foreign_fstab_entry: UUID=u-8 defaults}
error: ForeignData
says: ["fstab on sw1 already has an entry", "UUID=u-8 defaults"]
