"""Check when certificates expire."""

from swarmbook.phases.certificates import galera, swarm
from swarmbook.phases.certificates.expiry import checks, summary

__all__ = ["checks", "left", "of_members", "summary"]

# Aliases for notebooks from earlier releases.
left = swarm.check_certificates
of_members = galera.check_certificates
