case: a partition table counts as data
observed:
  sw1: {content: "gpt (2 partitions: vfat, ext4 root)"}
error: ForeignData
says: ["gpt (2 partitions: vfat, ext4 root)"]
