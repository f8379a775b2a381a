"""Utilities for all layers: errors, waiting, files, secrets and masking."""
