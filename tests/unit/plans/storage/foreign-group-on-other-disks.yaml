case: wiping the disk would break a volume group that spans other disks
params: {wipe_disks: [sw1]}
observed:
  sw1: {content: [LVM2_member, "vg:system", volumes root], shared: system}
error: ForeignData
code: foreign-data
says: ["vgreduce system"]
