"""HTTP, TLS and socket helpers."""
