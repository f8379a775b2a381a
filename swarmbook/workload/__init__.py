"""A test workload of bank transfers that journals every acknowledged commit outside the cluster."""
