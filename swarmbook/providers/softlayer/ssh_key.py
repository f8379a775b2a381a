"""Register the cluster's SSH key in the account, and find it again by its label."""

import contextlib

from swarmbook.base.errors import ForeignData, OrderUncertain, ProviderError
from swarmbook.providers.softlayer.api import SoftLayerApi
from swarmbook.providers.softlayer.types import AccountKey
from swarmbook.ssh.keys import fingerprint, same_key
from swarmbook.state.cluster import Cluster


class RegisteredKey:
    """The cluster's SSH key as registered in the account.

    ``notes`` is stored with the key, and marks it as registered by this cluster.
    """

    def __init__(self, api: SoftLayerApi, cluster: Cluster, label: str, notes: str) -> None:
        self._api = api
        self._cluster = cluster
        self.label = label
        self._notes = notes

    def _public_key(self) -> str:
        path = self._cluster.key_file.with_suffix(".pub")
        return path.read_text(encoding="utf-8").strip() if path.exists() else ""

    def fingerprint(self) -> str:
        """Return the fingerprint of the cluster's public key, or an empty string if there is no key yet."""
        return fingerprint(public) if (public := self._public_key()) else ""

    def find(self) -> AccountKey | None:
        """Return the registered key, or None if it is not registered.

        Raises:
            ForeignData: A different key has the same label.
        """
        public = self._public_key()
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
        """Register the key if necessary, and return its ID."""
        found = self.find()
        if found is not None:
            return found.id
        try:
            return self._api.register_key(self._public_key(), self.label, self._notes)
        except OrderUncertain:
            found = self.find()  # the key may have been registered although the response was lost
            if found is None:
                raise
            return found.id
        except ProviderError as error:
            with contextlib.suppress(ProviderError):  # report the original error if this lookup fails too
                our_fingerprint = fingerprint(self._public_key())
                for key in self._api.keys(""):
                    if key.fingerprint == our_fingerprint:
                        error.next = (
                            "the key is already registered under another label; "
                            f"set sl_ssh_key_label: {key.label} in the parameters"
                        )
            raise

    def registered_by_cluster(self) -> list[AccountKey]:
        """Return the key that this cluster registered, as a list that is empty if there is no such key.

        Another cluster with the same name has the same label and notes, but a different key.
        """
        our_fingerprint = self.fingerprint()
        return [
            key
            for key in self._api.keys(self.label)
            if our_fingerprint and (key.fingerprint, key.notes) == (our_fingerprint, self._notes)
        ]
