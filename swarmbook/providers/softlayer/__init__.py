"""IBM Cloud Classic (SoftLayer)."""
