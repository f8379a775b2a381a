"""The nodes' firewalls and ports."""
