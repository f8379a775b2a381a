case: a kernel that can carry nothing
observed:
  sw1: {kernel: [xfs]}
error: WorldError
says: ["supports none of the storage layouts", "storage_layout: existing"]
