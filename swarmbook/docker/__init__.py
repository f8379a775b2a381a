"""Access to Docker Engines."""
