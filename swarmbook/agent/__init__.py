"""The programs that run inside a member's container. They use the standard library only."""
