case: a kernel that supports no layout
observed:
  sw1: {kernel: [xfs]}
error: WorldError
says: ["sw1", "actual:   xfs", "storage_layout: existing"]
