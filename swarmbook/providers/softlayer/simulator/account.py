"""A simulated account's state, and the file that stores it."""

import contextlib
import dataclasses
import json
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import filelock

from swarmbook.base.files import write_private
from swarmbook.providers.softlayer.simulator.faults import Fault, FaultPlan
from swarmbook.providers.softlayer.simulator.guests import Guest

_FORMAT = 1


@dataclass
class Account:
    """The SSH keys, instances and pending faults of a simulated account.

    Args:
        keys: SSH keys by ID.
        guests: Instances by ID.
        up_s: Minimum time until an instance is reported as running, in seconds.
    """

    keys: dict[int, dict[str, Any]] = field(default_factory=dict)
    guests: dict[int, Guest] = field(default_factory=dict)
    faults: FaultPlan = field(default_factory=FaultPlan)
    last_id: int = 1_000_000
    up_s: float = 0.0

    def to_json(self) -> dict[str, Any]:
        """Return the contents of the account file."""
        return {
            "format": _FORMAT,
            "what": "REHEARSAL: an account that does not exist; nothing of it is rented",
            "keys": list(self.keys.values()),
            "guests": [dataclasses.asdict(guest) for guest in self.guests.values()],
            "faults": [{**dataclasses.asdict(fault), "left": left} for fault, left in self.faults.pending()],
            "last": self.last_id,
            "up_s": self.up_s,
        }

    @classmethod
    def from_json(cls, data: dict[str, Any]) -> Account:
        """Parse the output of :meth:`to_json`, or raise ValueError if the format is unknown."""
        if data.get("format") != _FORMAT:
            raise ValueError(f"format {data.get('format')}, expected {_FORMAT}")
        faults = FaultPlan()
        for entry in data["faults"]:
            faults.add(Fault(**{key: value for key, value in entry.items() if key != "left"}), entry["left"])
        keys = {int(key["id"]): key for key in data["keys"]}
        guests = {int(guest["id"]): Guest(**guest) for guest in data["guests"]}
        return cls(keys=keys, guests=guests, faults=faults, last_id=int(data["last"]), up_s=data["up_s"])


class AccountFile:
    """Stores an account in a file that several processes share.

    The file exists only while the account has state. ``up_s`` is the default for :attr:`Account.up_s`.
    """

    def __init__(self, path: Path, up_s: float = 0.0) -> None:
        self.path = path
        self._up_s = up_s

    @contextlib.contextmanager
    def locked(self) -> Iterator[Account]:
        """Lock the file and yield the account. Changes are saved even if the caller raises an exception.

        Raises:
            ValueError: The file is not a valid account file.
        """
        self.path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        with filelock.FileLock(self.path.with_suffix(".lock"), timeout=60):
            account = self._read()
            try:
                yield account
            finally:
                self._write(account)

    def _read(self) -> Account:
        try:
            return Account.from_json(json.loads(self.path.read_text(encoding="utf-8")))
        except FileNotFoundError:
            # Start a new account with IDs derived from the time. Old IDs must not be reused, because a process that
            # served the previous account still regards them as cancelled.
            return Account(last_id=1_000_000 + int(time.time()) % 10_000_000 * 20, up_s=self._up_s)
        except (ValueError, TypeError, KeyError) as error:
            raise ValueError(
                f"REHEARSAL: {self.path} is not a valid account file: {error}. Delete the file to reset the simulated account."
            ) from None

    def _write(self, account: Account) -> None:
        if account == Account(last_id=account.last_id, up_s=self._up_s):
            self.path.unlink(missing_ok=True)
            return
        text = json.dumps(account.to_json(), indent=1)
        write_private(self.path, text)
