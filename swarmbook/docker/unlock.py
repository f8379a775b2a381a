"""Read a swarm's unlock key, and unlock a manager with it.

These functions use the API, because every user on the node could read the key from a command line.
"""

from __future__ import annotations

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
        key = str(data["UnlockKey"])
        if not _UNLOCK_KEY_PATTERN.fullmatch(key):
            raise ValueError("invalid unlock key")
        return Secret("unlock key", key)


def set_autolock(engine: Engine, on: bool) -> None:
    """Enable or disable autolock, which makes managers require the unlock key whenever their engine starts."""
    _update_swarm(engine, f"docker swarm update --autolock={str(on).lower()}", autolock=on)


def replace_unlock_key(engine: Engine) -> None:
    """Rotate the swarm's unlock key. The other managers adopt the new key within minutes."""
    _update_swarm(engine, "docker swarm unlock-key --rotate", rotate_manager_unlock_key=True)


def unlock(engine: Engine, key: Secret) -> None:
    """Unlock a locked manager. A wrong key raises ``WorldError``."""
    with engine.request("docker swarm unlock"):
        engine.client.api.unlock_swarm(key.reveal())


def _update_swarm(engine: Engine, what: str, autolock: bool | None = None, **rotate: bool) -> None:
    """Change one swarm setting. The SDK's own ``update`` would reset all the others."""
    with engine.request(what):
        data: dict[str, Any] = engine.client.api.inspect_swarm()
        spec = data["Spec"]
        if autolock is not None:
            spec = {**spec, "EncryptionConfig": {"AutoLockManagers": autolock}}
        engine.client.api.update_swarm(version=data["Version"]["Index"], swarm_spec=spec, **rotate)
