case: fstab mounts another disk there, which is not mounted now
observed:
  sw1: {entered: UUID=u-8 defaults}
error: ForeignData
says: ["fstab on sw1 already has an entry", "UUID=u-8 defaults"]
