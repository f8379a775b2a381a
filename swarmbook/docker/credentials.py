"""Read registry credentials from the user's Docker configuration."""

import shutil
from typing import Any

lazy import docker.utils.config

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable
from swarmbook.base.external_errors import describe_error
from swarmbook.base.text import shell_quoted


def drop_missing_helpers(client: Any) -> None:
    """Remove credential helpers that are not installed from an SDK client, as the docker command does."""
    credentials = client.api._auth_configs
    if (store := credentials.creds_store) and not _has_helper(store):
        del credentials["credsStore"]
    for registry, helper in list(credentials.cred_helpers.items()):
        if not _has_helper(helper):
            del credentials["credHelpers"][registry]


def _has_helper(name: str) -> bool:
    return shutil.which(f"docker-credential-{name}") is not None


def client_config_error(what: str, error: Exception) -> EngineUnavailable:
    """Build the error for an SDK failure caused by the user's Docker configuration or credentials."""
    file = docker.utils.config.find_config_file() or "~/.docker/config.json"
    return EngineUnavailable(
        f"{what}: the current user's Docker configuration or credentials cannot be used",
        where=str(file),
        wanted="a valid Docker client configuration and a working credential helper",
        seen=describe_error(error),
        next=f"fix {shell_quoted(file)} and test it with docker info; to bypass the file: export DOCKER_CONFIG=$(mktemp -d)",
        code=Code.CREDENTIALS_REFUSED if type(error).__name__ == "StoreError" else Code.ENGINE_SETTINGS_NOT_READ,
    )
