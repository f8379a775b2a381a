"""A cluster's status, and the causes of failures."""
