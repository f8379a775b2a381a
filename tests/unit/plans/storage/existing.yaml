case: the existing layout is neither changed nor inspected
params: {storage_layout: existing}
observed:
  sw1: {device: "", size: 0, occupied: true}
changes: []
