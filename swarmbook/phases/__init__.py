"""The steps that the notebooks call."""
