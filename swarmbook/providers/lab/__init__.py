"""The lab: machines as containers on the control host's Docker Engine."""
