"""Prometheus and its exporters."""
