case: foreign data on swarmbook's partition
observed:
  sw1: {content: [gpt:swarmbook-docker, ext4 photos u9]}
error: ForeignData
says: ["GPT, ext4 photos u9"]
