"""Execute notebooks with papermill."""
