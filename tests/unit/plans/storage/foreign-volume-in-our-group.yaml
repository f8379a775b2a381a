case: someone has put a volume into our group
observed:
  sw1: {content: [gpt:swarmbook-docker, LVM2_member, "vg:docker", volumes data mine]}
error: ForeignData
says: ["contains data that swarmbook did not create", "volume group docker, volumes data mine"]
