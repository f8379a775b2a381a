"""`status` reports a cluster that the command `standby` has left read-only."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from swarmbook.book.book import Book
from swarmbook.diagnosis.standby import Fence, FenceKind, classify_fence, fence_problems, find_fence, mark_fenced
from swarmbook.diagnosis.status import NodeStatus
from swarmbook.model.health import ClusterStatus, ContainerState, GaleraState
from swarmbook.params import Params

NEAR = "near/galera"
FAR = "far/galera"


def member(role: str) -> NodeStatus:
    return NodeStatus(
        "n1",
        consul=ContainerState.RUNNING,
        galera=GaleraState.SYNCED,
        component=ClusterStatus.PRIMARY,
        writer_role=role,
    )


def test_each_side_of_an_interrupted_switchover_names_the_other() -> None:
    assert classify_fence(NEAR, fenced_for=FAR, source="", source_fenced_for="") == Fence(FenceKind.SOURCE, "far")
    assert classify_fence(FAR, fenced_for="", source=NEAR, source_fenced_for=FAR) == Fence(FenceKind.STANDBY, "near")


def test_an_interrupted_setup_is_not_mistaken_for_a_switchover() -> None:
    assert classify_fence(FAR, fenced_for=FAR, source="", source_fenced_for="") == Fence(FenceKind.SETUP)


@pytest.mark.parametrize("source_fenced_for", ["", "third/galera"])
def test_a_standby_is_not_promoted_for_a_switchover_to_another_cluster(source_fenced_for: str) -> None:
    assert classify_fence(FAR, fenced_for="", source=NEAR, source_fenced_for=source_fenced_for) is None


def test_a_cluster_with_a_writer_is_not_queried() -> None:
    assert find_fence(Book("", Params()), [member("writer"), member("fenced")]) is None


@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        (["", ""], Fence(FenceKind.UNKNOWN)),
        (["", "for:"], None),
        (["for:far/galera", ""], Fence(FenceKind.SOURCE, "far")),
    ],
)
def test_a_failed_query_is_not_taken_for_a_healthy_standby(answers: list[str], expected: Fence | None) -> None:
    hosts = [Mock(ask=Mock(return_value=answer)) for answer in answers]
    book = Mock(params=Params())
    book.fleet.each = lambda ask, _: dict(enumerate(map(ask, hosts)))
    assert find_fence(book, [member("replica"), member("standby")]) == expected


@pytest.mark.parametrize("kind", FenceKind)
def test_a_fenced_cluster_is_unhealthy(kind: FenceKind) -> None:
    rows = [member("replica"), member("standby")]
    assert all(row.healthy for row in mark_fenced(rows, None))
    assert not any(row.healthy for row in mark_fenced(rows, Fence(kind, "far")))


def test_the_sources_next_command_names_the_standbys_file(home: Path) -> None:
    book = Book("", Params(cluster="near"))
    (home / "params").mkdir(exist_ok=True)
    (home / "params" / "far.yaml").write_text("cluster: far\n")
    (problem,) = fence_problems(book, Fence(FenceKind.SOURCE, "far"))
    assert "swarmbook standby params/far.yaml --take-over switch" in problem.next


@pytest.mark.parametrize(
    ("stage", "finished", "code", "next_stage"),
    [
        ("", "false", "migration-copy-unfinished", "replicate"),
        ("cutover", "true", "migration-back-unfinished", "back"),
        ("back", "false", "migration-back-unfinished", "back"),
        ("back", "true", "migration-moved-back", "abandon"),
    ],
)
def test_a_migration_is_not_mistaken_for_a_switchover(stage: str, finished: str, code: str, next_stage: str) -> None:
    answer = f'source\n for:external.server/db1\nrows\n ["app from db1:3306", "{stage}", {finished}]\n whole\n'
    host = Mock(ask=lambda probe, **_: probe.answer(answer, "n1"))
    host.name = "n1"
    book = Mock(params=Params())
    book.fleet.each = lambda ask, _: {"n1": ask(host)}
    (problem,) = fence_problems(book, find_fence(book, [member("standby")]))
    assert problem.code == code
    assert f"--stage {next_stage}" in problem.next and "@db1:3306" in problem.next
    assert "swarmbook standby" not in str(problem) and "external.server" not in str(problem)
