"""Identify the control host's own Docker Engine, ignoring one that `swarmbook env` has selected."""

import os
from collections.abc import Mapping

#: The variables with which Docker clients select an engine.
VARIABLES = ("DOCKER_HOST", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH")
#: The environment variable that stores the DOCKER_HOST that `swarmbook env` has set.
NODE_ENGINE_VARIABLE = "SWARMBOOK_NODE_ENGINE"
#: The environment variable that stores the DOCKER_HOST from before `swarmbook env`.
OWN_ENGINE_VARIABLE = "SWARMBOOK_OWN_ENGINE"


def local_engine_environment(ambient: Mapping[str, str] = os.environ) -> dict[str, str]:
    """Return the environment as it was before `swarmbook env`, so that a lab is never built on a node's engine.

    Example:
        >>> node = "tcp://10.0.0.1:2376"
        >>> local_engine_environment({"DOCKER_HOST": node, "SWARMBOOK_NODE_ENGINE": node})["DOCKER_HOST"]
        Traceback (most recent call last):
        KeyError: 'DOCKER_HOST'
    """
    own = dict(ambient)
    if own.get(NODE_ENGINE_VARIABLE) and own[NODE_ENGINE_VARIABLE] == own.get("DOCKER_HOST"):
        for name in VARIABLES:
            own.pop(name, None)
        if before := own.get(OWN_ENGINE_VARIABLE):
            own["DOCKER_HOST"] = before
    return own
