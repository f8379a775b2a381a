"""The cell of notebook 09 that kills the writer."""

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import AgentStatus
from swarmbook.components.workload.run import WorkloadResult
from swarmbook.model.change import Action
from swarmbook.model.checks import Check, CheckTable
from swarmbook.phases.workload import kill, kill_writer
from swarmbook.testing.errors import raises
from swarmbook.workload.figures import compute_figures
from swarmbook.workload.tally import Commit, Counters
from tests.unit.doubles import Fleet, Host

NODES = ["sw1", "sw2", "sw3"]


class Lab:
    """Fake hosts, and a workload that commits once per simulated second."""

    def __init__(self, book: Book) -> None:
        self.book = book
        self.hosts = {name: Host(name) for name in book.params.nodes}
        self.states = dict.fromkeys(self.hosts, "Synced")
        self.writer = "galera-sw2"
        self.recovers = True
        self.has_every_commit = True

    @property
    def commands(self) -> list[tuple[str, str]]:
        return [(name, command) for name, host in self.hosts.items() for command in host.ran]

    def agents(self, book: Book, **_: Any) -> dict[str, AgentStatus]:
        return {node: AgentStatus("id", state=state) for node, state in self.states.items()}

    def verify(self, book: Book) -> CheckTable:
        return CheckTable([Check("galera-sw2", "commits", wanted="all", seen="some", ok=self.has_every_commit)])

    def run_workload(
        self, book: Book, seconds: float, on_progress: Callable[[Counters], None], enough: Callable[[], bool], **_: Any
    ) -> WorkloadResult:
        commits: list[Commit] = []
        for second in range(1, int(seconds)):
            if self.recovers or not self.commands:
                commits.append(Commit(second, 0.01))
            counters = Counters(second, tuple(commits))
            on_progress(counters)
            if enough():
                break
        return WorkloadResult(Path(), counters, compute_figures(counters))


@pytest.fixture
def lab(open_book: Callable[..., Book], monkeypatch: pytest.MonkeyPatch) -> Lab:
    lab = Lab(open_book("09", NODES, wait_timeout=10))
    lab.book.interactive = True
    monkeypatch.setattr(Book, "fleet", Fleet(lab.hosts))
    monkeypatch.setattr(kill, "current_writer", lambda book: lab.writer)
    monkeypatch.setattr(kill, "ask_agents", lab.agents)
    monkeypatch.setattr(kill, "run_workload", lab.run_workload)
    monkeypatch.setattr(kill, "prove", SimpleNamespace(work=lab.verify))
    return lab


def test_only_the_writer_is_killed_and_only_once(lab: Lab) -> None:
    result = kill_writer(lab.book)
    assert result is not None and not result.failed
    ((node, command),) = lab.commands
    assert node == "sw2" and command.startswith("docker kill ") and "name=galera_sw2" in command
    assert [(change.host, change.action) for change in result.changes] == [("sw2", Action.FAULT)]


def test_a_headless_run_kills_nothing(lab: Lab) -> None:
    lab.book.interactive = False
    assert kill_writer(lab.book) is None
    assert not lab.commands


@pytest.mark.parametrize("provider", ["generic", "ec2", "softlayer"])
def test_a_cluster_that_is_not_a_lab_is_refused(lab: Lab, provider: str) -> None:
    lab.book.cluster.save_nodes(lab.book.cluster.nodes, provider)
    with raises(Code.DRILL_NEEDS_LAB):
        kill_writer(lab.book)
    assert not lab.commands


def test_a_project_with_a_second_approver_is_refused(lab: Lab) -> None:
    lab.book.checks_only = True
    with raises(Code.USAGE):
        kill_writer(lab.book)
    assert not lab.commands


@pytest.mark.parametrize(
    ("writer", "states"),
    [
        ("", dict.fromkeys(NODES, "Synced")),
        ("galera-sw2", {"sw1": "Synced", "sw2": "Synced"}),
        ("galera-sw2", {"sw1": "Synced", "sw2": "Synced", "sw3": "Joined"}),
    ],
)
def test_a_degraded_cluster_is_refused(lab: Lab, writer: str, states: dict[str, str]) -> None:
    lab.writer = writer
    lab.states = states
    with raises(Code.OUT_OF_ORDER):
        kill_writer(lab.book)
    assert not lab.commands


@pytest.mark.parametrize("fault", ["recovers", "has_every_commit"])
def test_a_failover_that_stops_or_loses_commits_fails(lab: Lab, fault: str) -> None:
    setattr(lab, fault, False)
    with pytest.raises(CheckFailed):
        kill_writer(lab.book)
    assert len(lab.commands) == 1
