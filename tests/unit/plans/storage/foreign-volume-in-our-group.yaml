case: a foreign volume in swarmbook's volume group
observed:
  sw1: {content: [gpt:swarmbook-docker, LVM2_member, "vg:docker", volumes data mine]}
error: ForeignData
code: disk-not-empty
says: ["volume group docker, volumes data mine"]
