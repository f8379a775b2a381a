case: a disk that holds data is refused
params: {wipe_disks: [sw2]}
observed:
  sw1: {content: ext4 photos u9, mounts: [/photos]}
  sw2: {content: ext4}
error: ForeignData
code: disk-not-empty
says: ["ext4 photos u9, mounted at /photos", "wipe_disks: [sw1]", "swarmbook ssh sw1"]
