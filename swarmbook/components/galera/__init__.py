"""The Galera cluster."""
