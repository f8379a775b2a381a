"""The test workload on a cluster."""
