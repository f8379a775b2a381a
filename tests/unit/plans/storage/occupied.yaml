case: an engine has already stored data on the system disk
observed:
  sw1: {mount_point_has_files: true}
error: ForeignData
says: ["/var/lib/docker on sw1 already contains files", "would hide them"]
