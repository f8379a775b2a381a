"""Read a swarm's unlock key, and unlock a manager with it.

These functions use the API, because every user on the node could read the key from a command line.
"""

import re
from typing import Any

from swarmbook.base.secrets import Secret
from swarmbook.docker.api import Engine
from swarmbook.ssh.probe import understood

_UNLOCK_KEY_PATTERN = re.compile(r"SWMKEY-1-[A-Za-z0-9+/=]{20,100}")


def unlock_key(engine: Engine) -> Secret:
    """Read the unlock key from an unlocked manager of a swarm with autolock."""
    with engine.query("docker swarm unlock-key"):
        data = engine.client.api.get_unlock_key()
    with understood(engine.name):
        return parse_unlock_key(str(data["UnlockKey"]))


def parse_unlock_key(text: str) -> Secret:
    """Validate an unlock key, or raise ValueError."""
    if not _UNLOCK_KEY_PATTERN.fullmatch(text):
        raise ValueError("invalid unlock key")
    return Secret("unlock key", text)


def set_autolock(engine: Engine, on: bool) -> None:
    """Enable or disable autolock, which makes managers require the unlock key whenever their engine starts."""
    # The SDK's own ``update`` would reset all other settings.
    with engine.request(f"docker swarm update --autolock={str(on).lower()}", shown=True):
        data: dict[str, Any] = engine.client.api.inspect_swarm()
        spec = {**data["Spec"], "EncryptionConfig": {"AutoLockManagers": on}}
        engine.client.api.update_swarm(version=data["Version"]["Index"], swarm_spec=spec)


def unlock(engine: Engine, key: Secret) -> None:
    """Unlock a locked manager. A wrong key raises ``WorldError``."""
    with engine.request("docker swarm unlock", shown=True):
        engine.client.api.unlock_swarm(key.reveal())
