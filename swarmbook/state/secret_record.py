"""Decide whether a cluster's folder, or a supplied secret, is older than what the cluster uses.

The nodes keep a keyed hash of each secret and CA. The folder remembers the hashes that it last gave them. A file that
differs from the cluster's hash is therefore a deliberate change if the folder remembers that hash, and otherwise outdated.
"""

import hashlib
import hmac
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from swarmbook.base.files import write_private
from swarmbook.state.cluster import PREVIOUS_SUFFIX, SALT_NAME, Cluster
from swarmbook.state.pki import Purpose, read_ca_state

_REMEMBERED_FILE = "recorded-secrets.json"
#: No built-in notebook replaces the first three, and the unlock key is only read from the swarm.
#: The dot begins the name of an unfinished write.
_UNTRACKED_PREFIXES = (SALT_NAME, "backup-password", "notebook-", "swarm-unlock-key", ".")


@dataclass(frozen=True)
class SecretRecord:
    """The hashes that the nodes keep. A name is a path in the cluster's folder, such as ``pki/consul``.

    Args:
        files: The current folder's secrets and CAs.
        installed: The values in use of the secrets that a parameter can supply, whether or not it does.
    """

    files: Mapping[str, str] = field(default_factory=dict)
    installed: Mapping[str, str] = field(default_factory=dict)
    revoked: frozenset[str] = frozenset()

    @classmethod
    def from_json(cls, data: Mapping[str, Any] | None) -> SecretRecord:
        return cls(data["files"], data["installed"], frozenset(data["revoked"])) if data else cls()

    def to_json(self) -> dict[str, Any]:
        return {"files": dict(self.files), "installed": dict(self.installed), "revoked": sorted(self.revoked)}

    def outdated(self, files: Mapping[str, str], remembered: Mapping[str, str]) -> list[str]:
        """List the files that another folder has added, changed or deleted since this folder last did."""
        names = sorted(self.files.keys() | remembered.keys()) if self.files else []
        return [name for name in names if self.files.get(name) not in (files.get(name), remembered.get(name))]

    def revoked_among(self, files: Mapping[str, str], values: Mapping[str, str]) -> list[str]:
        """List the revoked secrets that a run would install. ``values`` take the place of their files."""
        used = {name: digest for name, digest in files.items() if name not in self.installed} | dict(values)
        return sorted(name for name, digest in used.items() if digest in self.revoked)

    def with_files(self, files: Mapping[str, str]) -> SecretRecord:
        """Return the record for a folder's new contents."""
        replaced = set(self.files.values()) - set(files.values()) - set(self.installed.values())
        return replace(self, files=dict(files), revoked=self.revoked | replaced)

    def with_installed(self, values: Mapping[str, str]) -> SecretRecord:
        """Return the record after these values have been installed."""
        replaced = {
            digest
            for name, digest in self.installed.items()
            if name in values and digest not in (values[name], self.files.get(name + PREVIOUS_SUFFIX))
        }
        return replace(self, installed={**self.installed, **values}, revoked=self.revoked | replaced)


def hash_value(key: bytes, name: str, value: bytes) -> str:
    """Return a value's hash, which stays the same when the value becomes the secret's previous one."""
    message = name.removesuffix(PREVIOUS_SUFFIX).encode() + b"\0" + value
    return hmac.new(key, message, hashlib.sha256).hexdigest()[:20]


def hash_files(cluster: Cluster) -> dict[str, str]:
    """Hash the secrets and CAs that are saved in the folder, without staged changes."""
    values = {
        f"secrets/{file.name}": file.read_bytes().strip()
        for file in cluster.folder.glob("secrets/*")
        if file.is_file() and not file.name.startswith(_UNTRACKED_PREFIXES)
    }
    for purpose in Purpose:
        if state := read_ca_state(cluster.folder / "pki" / purpose.value):
            values[f"pki/{purpose.value}"] = state
    key = cluster.saved_salt()
    return {name: hash_value(key, name, value) for name, value in values.items()}


def remembered_hashes(cluster: Cluster) -> dict[str, str]:
    """Return the hashes that this folder last gave the nodes."""
    try:
        return dict(json.loads((cluster.folder / _REMEMBERED_FILE).read_text(encoding="utf-8")))
    except OSError, ValueError, TypeError:
        return {}


def remember_hashes(cluster: Cluster, files: Mapping[str, str]) -> None:
    """Note in the folder that the nodes have these hashes."""
    if remembered_hashes(cluster) != files:
        write_private(cluster.folder / _REMEMBERED_FILE, json.dumps(files, indent=1, sort_keys=True) + "\n")
