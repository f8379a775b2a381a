case: a kernel that supports no layout
observed:
  sw1: {kernel: [xfs]}
error: WorldError
says: ["supports none of the storage layouts", "storage_layout: existing"]
