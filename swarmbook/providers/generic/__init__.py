"""Your own hosts."""
