"""The writer and reader endpoints."""
