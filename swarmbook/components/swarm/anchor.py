"""The names of the anchor, an idle container that keeps each node attached to the overlay."""

ANCHOR_SERVICE = "anchor"


def anchor_stack(network: str) -> str:
    """Return the name of the anchor's stack on an overlay network."""
    return f"{network}-overlay"
