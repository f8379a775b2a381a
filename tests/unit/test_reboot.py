"""A node's reboot is waited for, whatever is seen of the machine on its way down."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from swarmbook.base.errors import WorldError
from swarmbook.model.change import Action, Change
from swarmbook.phases.rolling import turn


def test_a_machine_that_stops_while_its_provider_looks_into_it_is_started(monkeypatch: pytest.MonkeyPatch) -> None:
    start = [Change("sw1", Action.START_MACHINE)]
    provider, host = Mock(), Mock()
    provider.machines.side_effect = [WorldError("docker exec failed", seen="is not running"), []]
    provider.plan.return_value = start
    host.ask.side_effect = ["this boot", "the next boot", True]
    monkeypatch.setattr(turn, "provider_for", lambda _: provider)
    monkeypatch.setattr(turn, "unlock_manager", Mock())
    book: Any = SimpleNamespace(params=SimpleNamespace(wait_timeout=20))
    turn._reboot(book, host)
    provider.provision.assert_called_once_with(start)
