case: an engine has already stored data on the system disk
observed:
  sw1: {mount_point_has_files: true}
error: ForeignData
code: foreign-data
says: ["sw1: /var/lib/docker", "swarmbook ssh sw1"]
