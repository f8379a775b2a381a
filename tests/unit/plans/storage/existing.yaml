case: the existing layout is neither changed nor inspected
params: {storage_layout: existing}
observed:
  sw1: {device: "", size: 0, mount_point_has_files: true}
changes: []
