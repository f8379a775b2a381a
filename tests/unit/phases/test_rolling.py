"""Waiting for a node's reboot tolerates errors while the machine shuts down."""

from itertools import chain, repeat
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from swarmbook.base.errors import HostUnreachable, ProviderError, WaitTimeout, WorldError
from swarmbook.model.change import Action, Change
from swarmbook.phases.rolling import turn

DOWN = HostUnreachable("sw1 does not answer", seen="connection refused")
PROVIDER_DOWN = ProviderError("the provider does not answer", seen="503")


@pytest.fixture
def provider(monkeypatch: pytest.MonkeyPatch) -> Mock:
    provider = Mock()
    provider.plan.return_value = []
    monkeypatch.setattr(turn, "provider_for", lambda _: provider)
    monkeypatch.setattr(turn, "unlock_manager", Mock())
    return provider


def reboot(answers: Any, timeout_s: float = 20) -> None:
    book: Any = SimpleNamespace(params=SimpleNamespace(wait_timeout=timeout_s))
    host = Mock(ask=Mock(side_effect=answers))
    host.name = "sw1"
    turn._reboot(book, host)


def test_a_machine_that_stays_off_after_a_reboot_is_started_despite_a_transient_provider_error(provider: Mock) -> None:
    start = [Change("sw1", Action.START_MACHINE)]
    provider.machines.side_effect = [WorldError("docker exec failed", seen="is not running"), []]
    provider.plan.return_value = start
    reboot(["this boot", DOWN, "the next boot", True])
    provider.provision.assert_called_once_with(start)


def test_a_reboot_succeeds_during_a_provider_outage_if_the_machine_restarts_by_itself(provider: Mock) -> None:
    provider.machines.side_effect = PROVIDER_DOWN
    reboot(["this boot", DOWN, "the next boot", True])
    provider.provision.assert_not_called()


def test_a_reboot_timeout_reports_the_ssh_and_provider_errors(provider: Mock) -> None:
    provider.machines.side_effect = PROVIDER_DOWN
    with pytest.raises(WaitTimeout) as caught:
        reboot(chain(["this boot"], repeat(DOWN)), timeout_s=0.1)
    assert "connection refused" in caught.value.seen and "503" in caught.value.seen
