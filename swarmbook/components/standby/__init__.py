"""A standby and its source: their state, their comparison, and the fence of a replaced source."""
