"""A node's operating system, packages and disks."""
