"""Register the cluster's SSH key in the account, and find it again by its label."""

from __future__ import annotations

import contextlib

from swarmbook.base.errors import ForeignData, OrderUncertain, ProviderError
from swarmbook.providers.softlayer.api import SoftLayerApi
from swarmbook.providers.softlayer.types import AccountKey
from swarmbook.ssh.keys import fingerprint, same_key
from swarmbook.state.cluster import Cluster


class RegisteredKey:
    """One key under one label.

    Args:
        api: The service.
        cluster: Whose key it is.
        label: Under which it is registered.
        notes: What the account notes with a key that this cluster registered.
    """

    def __init__(self, api: SoftLayerApi, cluster: Cluster, label: str, notes: str) -> None:
        self._api = api
        self._cluster = cluster
        self.label = label
        self._notes = notes

    def _public(self) -> str:
        """Return the cluster's public key; empty while it has none."""
        path = self._cluster.key_file.with_suffix(".pub")
        return path.read_text(encoding="utf-8").strip() if path.exists() else ""

    def fingerprint(self) -> str:
        """Return the fingerprint of the cluster's public key; empty while it has none."""
        return fingerprint(public) if (public := self._public()) else ""

    def find(self) -> AccountKey | None:
        """Find the key as it is registered; None if it is not.

        Raises:
            ForeignData: Another key has that label.
        """
        public = self._public()
        for key in self._api.keys(self.label):
            if public and key.fingerprint == fingerprint(public) and (not key.text or same_key(key.text, public)):
                return key
            raise ForeignData(
                f"the SSH key label {self.label} belongs to another key",
                where=f"{self._api.endpoint}, SSH key {key.id}",
                wanted=f"{fingerprint(public)} (of {self._cluster.key_file}.pub)"
                if public
                else "no key with that label, because the cluster has no key yet",
                seen=key.fingerprint,
                next=(
                    "choose another sl_ssh_key_label, or restore the cluster's key; "
                    f"if that key is no longer needed: slcli sshkey remove {key.id}"
                ),
            )
        return None

    def ensure(self) -> int:
        """Register the key if it is not; return its id."""
        found = self.find()
        if found is not None:
            return found.id
        try:
            return self._api.register_key(self._public(), self.label, self._notes)
        except OrderUncertain:
            found = self.find()  # only the answer may have been lost
            if found is None:
                raise
            return found.id
        except ProviderError as error:
            with contextlib.suppress(ProviderError):  # the refusal says more than a look that failed after it
                ours = fingerprint(self._public())
                for key in self._api.keys(""):
                    if key.fingerprint == ours:
                        error.next = (
                            "the key is already registered under another label; "
                            f"set sl_ssh_key_label: {key.label} in the parameters"
                        )
            raise

    def own(self) -> list[AccountKey]:
        """List the key that this cluster registered.

        Another cluster with the same name has the same label and notes, but a different key.
        """
        ours = self.fingerprint()
        return [
            key for key in self._api.keys(self.label) if ours and (key.fingerprint, key.notes) == (ours, self._notes)
        ]
