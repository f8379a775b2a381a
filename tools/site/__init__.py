"""Build the documentation site from the repository and from recorded runs."""
