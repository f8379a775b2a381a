"""A node's Docker Engine."""
