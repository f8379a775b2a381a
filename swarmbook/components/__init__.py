"""The helpers that phases are built from."""
