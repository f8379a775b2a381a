"""Reusable components (Docker, Consul, Galera, backups and others) that the phases' steps call."""
