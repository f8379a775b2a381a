"""Backups, the binary log archive and restic."""
