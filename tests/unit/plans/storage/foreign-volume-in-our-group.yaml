case: a foreign volume in swarmbook's volume group
observed:
  sw1: {content: [gpt:swarmbook-docker, LVM2_member, "vg:docker", volumes data mine]}
error: ForeignData
says: ["contains data that swarmbook did not create", "volume group docker, volumes data mine"]
