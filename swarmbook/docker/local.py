"""Identify the control host's own Docker Engine, ignoring one that `swarmbook env` has selected."""

from __future__ import annotations

import os
from collections.abc import Mapping

#: The variables with which Docker clients select an engine.
VARIABLES = ("DOCKER_HOST", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH")
#: The value that `swarmbook env` gave DOCKER_HOST, and the previous value.
NODE_ENGINE, OWN_ENGINE = "SWARMBOOK_NODE_ENGINE", "SWARMBOOK_OWN_ENGINE"


def own_environment(ambient: Mapping[str, str] = os.environ) -> dict[str, str]:
    """Return the environment without the changes of `swarmbook env`, so that no lab is built on a node's engine.

    Example:
        >>> node = "tcp://10.0.0.1:2376"
        >>> own_environment({"DOCKER_HOST": node, "SWARMBOOK_NODE_ENGINE": node})["DOCKER_HOST"]
        Traceback (most recent call last):
        KeyError: 'DOCKER_HOST'
    """
    own = dict(ambient)
    if own.get(NODE_ENGINE) and own[NODE_ENGINE] == own.get("DOCKER_HOST"):
        for name in VARIABLES:
            own.pop(name, None)
        if before := own.get(OWN_ENGINE):
            own["DOCKER_HOST"] = before
    return own
