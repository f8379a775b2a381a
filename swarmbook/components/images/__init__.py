"""Images on the nodes."""
