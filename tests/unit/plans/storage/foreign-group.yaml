case: a foreign volume group on the whole disk
observed:
  sw1: {}
  sw2: {content: [LVM2_member, "vg:backup", volumes monday]}
  sw3: {}
error: ForeignData
says: ["sw2", "vg:backup, volumes monday"]
