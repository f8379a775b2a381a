case: another file system is mounted at the mount point
observed:
  sw1: {foreign_mount: tmpfs tmpfs}
error: ForeignData
says: ["another file system is mounted at /var/lib/docker on sw1", "tmpfs tmpfs", "storage_layout: existing"]
