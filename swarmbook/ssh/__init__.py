"""Access to hosts over SSH."""
