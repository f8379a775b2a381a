"""Every changed option file is tried on a temporary server before a member gets it."""

from collections.abc import Callable
from contextlib import nullcontext
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.galera.probe import Galera
from swarmbook.components.galera.sizing import Machine
from swarmbook.components.galera.stack import build_stack
from swarmbook.components.swarm.stack import plan_configs
from swarmbook.phases.galera.step import bootstrap
from swarmbook.ssh.hosts import Host
from swarmbook.testing.errors import raises

MACHINES = {"sw1": Machine(3900, 2, 100_000), "sw2": Machine(64_000, 16, 1_000_000)}


@pytest.mark.parametrize(
    "params", [{}, {"mariadb_binlog_days": 3}, {"mariadb_sizing": "auto"}, {"mariadb_settings": ["max_connections=7"]}]
)
def test_each_new_option_file_is_tried_before_any_change(
    params: dict[str, Any], open_book: Callable[..., Book], monkeypatch: pytest.MonkeyPatch
) -> None:
    book = open_book("07", **params)
    stack = build_stack(book, machines=MACHINES)
    commands: list[str] = []

    def reject_the_last_file(host: Host, command: str, **_: Any) -> Any:
        commands.append(str(command))
        return SimpleNamespace(ok=len(commands) < len(stack.settings), stdout="", exit=7)

    monkeypatch.setattr(Host, "run", reject_the_last_file)
    monkeypatch.setattr("swarmbook.phases.galera.step.MemberOperations", lambda *_: None)
    monkeypatch.setattr("swarmbook.phases.galera.step.show_state_timeline", lambda book: nullcontext())
    with raises(Code.SETTINGS_REFUSED):
        bootstrap.apply(book, stack, Galera({}), plan_configs(stack.settings, existing=()))
    for option_file, command in zip(stack.settings.values(), commands, strict=True):
        assert all(line in command for line in option_file.splitlines())
