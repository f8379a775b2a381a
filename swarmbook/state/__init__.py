"""A cluster's folder on the control host."""
