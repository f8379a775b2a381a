case: another file system is mounted at the mount point
observed:
  sw1: {foreign_mount: tmpfs tmpfs}
error: ForeignData
code: mount-point-taken
says: ["sw1: /var/lib/docker", "tmpfs tmpfs", "storage_layout: existing"]
