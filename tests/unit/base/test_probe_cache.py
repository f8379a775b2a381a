"""The kernels of a run share probe results briefly, until something changes."""

import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from swarmbook.base import probe_cache
from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_cached
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, Refused, number

COUNT = Probe(sh("nproc | as cores"), lambda facts: number(facts["cores"][0]))


class Node:
    """A fake node that counts how often it is probed."""

    name = "sw1"

    def __init__(self) -> None:
        self.asked = 0

    def ask(self, probe: Probe[Any], *, quiet: bool = False, timeout_s: float | None = None) -> Any:
        self.asked += 1
        return probe.answer(f"cores\n {self.asked}\n", self.name)


def book(phase: str) -> tuple[Book, list[str]]:
    commands: list[str] = []
    transcript = SimpleNamespace(add=lambda request, seconds: commands.append(request.text))
    return cast(Book, SimpleNamespace(phase=phase, transcript=transcript)), commands


@pytest.fixture
def shared(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv(probe_cache.CACHE_FOLDER_VARIABLE, str(tmp_path))
    return tmp_path


def ask(phase: str, node: Node) -> tuple[int, list[str]]:
    opened, commands = book(phase)
    return ask_cached(opened, cast(Host, node), COUNT), commands


def test_the_next_notebook_reuses_a_cached_result_and_notes_the_reuse_in_its_transcript(shared: Path) -> None:
    node = Node()
    assert ask("03", node) == (1, [])
    answer, commands = ask("05", node)
    assert answer == 1 and node.asked == 1
    (command,) = commands
    assert command.startswith(f"{COUNT.command}\n# ")


def test_a_change_invalidates_cached_results(shared: Path) -> None:
    node = Node()
    ask("03", node)
    probe_cache.invalidate()
    assert ask("05", node)[0] == 2
    assert ask("05", node)[0] == 2


def test_a_probe_result_is_not_reused_if_the_probe_started_before_a_change(shared: Path) -> None:
    node = Node()
    asked = time.monotonic()
    probe_cache.invalidate()
    probe_cache.put(f"sw1\0{COUNT.command}", asked, {"cores": ["7"]})
    assert ask("05", node)[0] == 1


def test_a_cached_result_expires(shared: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    node = Node()
    ask("03", node)
    monkeypatch.setattr(probe_cache, "_TTL_S", 0.0)
    assert ask("05", node)[0] == 2


def test_maintenance_and_interactive_notebooks_do_not_use_the_cache(
    shared: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = Node()
    ask("03", node)
    assert ask("25", node)[0] == 2
    monkeypatch.delenv(probe_cache.CACHE_FOLDER_VARIABLE)
    assert ask("05", node)[0] == 3 and ask("05", node)[0] == 4


def test_results_are_cached_per_node(shared: Path) -> None:
    node, other = Node(), Node()
    other.name = "sw2"
    ask("03", node)
    assert ask("05", other) == (1, []) and other.asked == 1


def test_an_invalid_result_is_not_cached(shared: Path) -> None:
    opened, _ = book("03")
    invalid = Probe(COUNT.script, lambda facts: number(facts["none"][0]))
    with pytest.raises(Refused):
        ask_cached(opened, cast(Host, Node()), invalid)
    assert not list(shared.iterdir())


def test_a_full_disk_disables_the_cache_without_an_error(shared: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    node = Node()
    ask("03", node)

    def full(*_: Any) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(probe_cache, "_write", full)
    probe_cache.invalidate()
    assert ask("05", node)[0] == 2 and ask("05", node)[0] == 3
