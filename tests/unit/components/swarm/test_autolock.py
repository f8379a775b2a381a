"""The swarm's unlock key: storage, validation, use and masking."""

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest
from docker.errors import APIError

from swarmbook.base.codes import Code
from swarmbook.base.secrets import MASK
from swarmbook.book.book import Book
from swarmbook.components.swarm import autolock
from swarmbook.docker.api import Engine
from swarmbook.docker.unlock import unlock_key
from swarmbook.testing.errors import raises

OLD, NEW = "SWMKEY-1-" + "a" * 43, "SWMKEY-1-" + "b" * 43


class Swarm:
    """Fake of the autolock calls in a manager's API."""

    def __init__(self) -> None:
        self.key, self.locked = OLD, False
        self.spec: dict[str, Any] = {"Orchestration": {"TaskHistoryRetentionLimit": 3}, "EncryptionConfig": {"AutoLockManagers": False}}  # fmt: skip

    def info(self) -> dict[str, Any]:
        return {"Swarm": {"LocalNodeState": "locked" if self.locked else "active"}}

    def inspect_swarm(self) -> dict[str, Any]:
        return {"Version": {"Index": 7}, "Spec": self.spec}

    def update_swarm(self, *, version: int, swarm_spec: dict[str, Any]) -> None:
        assert version == 7
        self.spec = swarm_spec

    def get_unlock_key(self) -> dict[str, str]:
        return {"UnlockKey": self.key}

    def unlock_swarm(self, key: str) -> None:
        if key != self.key:
            raise APIError("400", explanation="invalid key provided")
        self.locked = False


@pytest.fixture
def swarm() -> Swarm:
    return Swarm()


@pytest.fixture
def book(open_book: Callable[..., Book], swarm: Swarm, monkeypatch: pytest.MonkeyPatch) -> Book:
    opened = open_book("03", swarm_autolock=True)
    monkeypatch.setattr(opened, "engine", lambda name: Engine(SimpleNamespace(api=swarm), name))
    return opened


def test_toggling_autolock_changes_no_other_setting(book: Book, swarm: Swarm) -> None:
    before = swarm.spec["Orchestration"]
    assert not autolock.is_unlock_key_saved(book, "sw1")
    autolock.configure_autolock(book, "sw1", True)
    assert swarm.spec == {"Orchestration": before, "EncryptionConfig": {"AutoLockManagers": True}}
    assert autolock.is_unlock_key_saved(book, "sw1") and book.cluster.secret(autolock.UNLOCK_KEY_NAME).reveal() == OLD
    autolock.configure_autolock(book, "sw1", False)
    assert swarm.spec["EncryptionConfig"] == {"AutoLockManagers": False}
    assert list(book.cluster.secrets_folder.iterdir()) == []


def test_an_outdated_saved_unlock_key_is_detected_and_replaced(book: Book, swarm: Swarm) -> None:
    """A rotation was killed before it saved the new key, or the user rotated the key manually."""
    autolock.configure_autolock(book, "sw1", True)
    swarm.key = NEW
    assert not autolock.is_unlock_key_saved(book, "sw1")
    autolock.configure_autolock(book, "sw1", True)
    assert autolock.is_unlock_key_saved(book, "sw1")


def test_a_manager_is_unlocked_by_the_current_or_previous_key(book: Book, swarm: Swarm) -> None:
    autolock.configure_autolock(book, "sw1", True)
    book.cluster.replace_secret(autolock.UNLOCK_KEY_NAME, lambda: NEW, keep=True)
    for key in (NEW, OLD):  # The OLD key unlocks a manager that has not received the new key yet.
        swarm.key, swarm.locked = key, True
        autolock.unlock_manager(book, "sw1")
        assert not swarm.locked
    autolock.unlock_manager(book, "sw1")  # does nothing if the manager is not locked


def test_the_error_for_a_missing_or_wrong_key_names_the_locked_manager(book: Book, swarm: Swarm) -> None:
    swarm.locked = True
    with raises(Code.SWARM_LOCKED, "sw1", "docker swarm unlock-key", autolock.UNLOCK_KEY_NAME):
        autolock.unlock_manager(book, "sw1")
    book.cluster.replace_secret(autolock.UNLOCK_KEY_NAME, lambda: NEW)
    with raises(Code.SWARM_LOCKED, "sw1", "invalid key"):
        autolock.unlock_manager(book, "sw1")


def test_a_worker_that_reports_being_locked_never_receives_the_key(
    open_book: Callable[..., Book], swarm: Swarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    book = open_book("03", swarm_autolock=True, swarm_managers=1)
    monkeypatch.setattr(book, "engine", lambda name: Engine(SimpleNamespace(api=swarm), name))
    autolock.configure_autolock(book, "sw1", True)
    swarm.locked = True
    with raises(Code.UNEXPECTED, "sw2", "swarm_managers"):
        autolock.unlock_manager(book, "sw2")
    assert swarm.locked


def test_a_malformed_key_from_a_manager_is_refused(swarm: Swarm) -> None:
    swarm.key = "$(reboot)"
    with raises(Code.ANSWER_REFUSED, "sw1"):
        unlock_key(Engine(SimpleNamespace(api=swarm), "sw1"))


def test_the_unlock_key_is_masked_in_its_repr(swarm: Swarm) -> None:
    assert MASK in repr(unlock_key(Engine(SimpleNamespace(api=swarm), "sw1")))
