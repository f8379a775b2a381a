"""The generic provider, for existing hosts that you manage yourself."""
