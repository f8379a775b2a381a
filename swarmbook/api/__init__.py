"""Plan and run notebooks. The command line and scripts both use these functions."""
