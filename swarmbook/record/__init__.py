"""Run records: reading, signing, auditing, comparing and reporting."""
