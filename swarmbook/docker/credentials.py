"""Read registry credentials from the user's Docker configuration."""

from __future__ import annotations

import shutil
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable
from swarmbook.base.text import typed
from swarmbook.base.translate import words


def without_missing_helpers(client: Any) -> None:
    """Ask registries without credentials where their helper is not on this computer, as the docker command does.

    Args:
        client: The SDK's.
    """
    credentials = client.api._auth_configs
    if (store := credentials.creds_store) and not _has_helper(store):
        del credentials["credsStore"]
    for registry, helper in list(credentials.cred_helpers.items()):
        if not _has_helper(helper):
            del credentials["credHelpers"][registry]


def _has_helper(name: str) -> bool:
    return shutil.which(f"docker-credential-{name}") is not None


def settings_wrong(what: str, error: Exception) -> EngineUnavailable:
    """Make an error of what the SDK says of settings or credentials.

    Args:
        what: What was asked for.
        error: The SDK's.
    """
    import docker.utils.config

    file = docker.utils.config.find_config_file() or "~/.docker/config.json"
    return EngineUnavailable(
        f"{what}: the current user's Docker configuration or credentials cannot be used",
        where=str(file),
        wanted="a valid Docker client configuration and a working credential helper",
        seen=words(error),
        next=f"fix {typed(file)} and test it with docker info; to bypass the file: export DOCKER_CONFIG=$(mktemp -d)",
        code=Code.CREDENTIALS_REFUSED if type(error).__name__ == "StoreError" else Code.ENGINE_SETTINGS_NOT_READ,
    )
