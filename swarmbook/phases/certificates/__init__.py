"""Check when certificates expire."""

from swarmbook.phases.certificates.expiry import checks, summary

__all__ = ["checks", "summary"]
