"""Inject faults into a lab while an application runs, and document the results."""
