"""The status board: how it displays node states, and that it keeps running after errors."""

import threading
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from swarmbook.diagnosis import board, shared_poll
from swarmbook.diagnosis.board import Board, build_cards, show_board
from swarmbook.diagnosis.shared_poll import RenderedPage, SharedPoll
from swarmbook.diagnosis.status import NodeStatus, mark_missing_writer, node_status_probe, status_table
from swarmbook.model.health import ClusterStatus, ConsulRole, ContainerState, EngineState, GaleraState, Role, SwarmState
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

HEALTHY = NodeStatus(
    "sw1",
    engine=EngineState.ACTIVE,
    swarm=SwarmState.ACTIVE,
    role=Role.MANAGER,
    consul=ContainerState.RUNNING,
    agent=ConsulRole.SERVER,
    galera=GaleraState.SYNCED,
    component=ClusterStatus.PRIMARY,
)
BARE = NodeStatus("sw1", engine=EngineState.INACTIVE)


def labels(row: NodeStatus | None, was_healthy: set[tuple[str, str]] | None = None) -> list[str]:
    (card,) = build_cards(["sw1"], [row] if row else [], set() if was_healthy is None else was_healthy)
    return [str(part) for part in card.parts]


def test_every_node_state_has_a_descriptive_label() -> None:
    assert labels(None) == ["· not there", "·", "·", "·", "·"]
    assert labels(BARE) == [
        "✔ answers",
        "· inactive",
        "·",
        "·",
        "· no member",
    ]
    assert labels(
        replace(
            HEALTHY,
            swarm=SwarmState.PENDING,
            role=None,
            consul=ContainerState.RESTARTING,
            galera=GaleraState.JOINING,
        )
    )[2:] == [
        "… pending",
        "… restarting",
        "… Joining, Primary",
    ]
    assert labels(HEALTHY) == ["✔ answers", "✔ active", "✔ manager", "✔ server", "✔ Synced"]
    assert labels(
        replace(HEALTHY, role=Role.WORKER, agent=ConsulRole.CLIENT, galera=GaleraState.NOT_WANTED, component=None)
    )[2:] == [
        "✔ worker",
        "✔ client",
        "✔ not needed",
    ]


def parse_row(answer: str) -> NodeStatus:
    """Parse a row from probe output that is written as one fact per line."""
    facts = "".join(f"{head}\n {rest}\n" for head, _, rest in (line.partition(" ") for line in answer.splitlines()))
    return node_status_probe("sw1").answer(facts, "sw1")


def test_probe_output_is_parsed_into_a_row_and_rendered_in_the_table() -> None:
    row = parse_row("engine active\nswarm active manager\nconsul running consul_server")
    assert replace(row, galera=GaleraState.SYNCED, component=ClusterStatus.PRIMARY) == HEALTHY
    assert parse_row("engine inactive\nswarm \nconsul ") == BARE
    assert parse_row("engine active\nswarm inactive worker\nconsul ").role is None
    assert parse_row("engine dancing\nswarm ?").engine is EngineState.UNKNOWN
    assert parse_row("").swarm is SwarmState.NONE
    silent = NodeStatus("sw2", "HostUnreachable: timed out")
    assert status_table([HEALTHY, BARE, silent]).rows == [
        ["sw1", "ok", "active", "active manager", "running consul_server", "Synced, Primary"],
        ["sw1", "ok", "inactive", "none", "none", "no member"],
        ["sw2", "HostUnreachable: timed out", "", "", "", ""],
    ]
    assert HEALTHY.healthy and not BARE.healthy and not silent.reachable and not silent.healthy
    assert not replace(HEALTHY, component=ClusterStatus.NON_PRIMARY).healthy


@pytest.mark.parametrize(
    ("text", "state"),
    [
        ("Synced", GaleraState.SYNCED),
        ("Donor/Desynced", GaleraState.DONOR),
        ("Joined", GaleraState.JOINED),
        ("Joiner", GaleraState.JOINING),
        ("Joining: receiving State Transfer", GaleraState.JOINING),
        ("Initialized", GaleraState.INITIALIZED),
        ("None", GaleraState.UNKNOWN),
    ],
)
def test_galera_states_are_parsed(text: str, state: GaleraState) -> None:
    assert GaleraState.read(text) is state


@pytest.mark.parametrize(
    ("roles", "healthy"),
    [(["writer", "fenced"], True), (["", ""], True), (["replica", "standby"], True), (["fenced", "fenced"], False)],
)
def test_a_cluster_without_a_writer_is_unhealthy(roles, healthy):
    members = [replace(HEALTHY, writer_role=role) for role in roles]
    rows = mark_missing_writer([*members, replace(HEALTHY, galera=GaleraState.NOT_WANTED)])
    assert [row.healthy for row in rows] == [healthy, healthy, True]


def test_a_missing_component_is_shown_as_broken_if_it_was_healthy_before() -> None:
    was_healthy: set[tuple[str, str]] = set()
    labels(HEALTHY, was_healthy)
    assert labels(NodeStatus("sw1", "HostUnreachable: timed out"), was_healthy) == ["✘ no answer", *["✘ unknown"] * 4]
    assert labels(BARE, was_healthy) == [
        "✔ answers",
        "✘ inactive",
        "✘ gone",
        "✘ gone",
        "✘ no member",
    ]
    assert labels(HEALTHY, was_healthy)[4] == "✔ Synced"
    assert labels(NodeStatus("sw1", "HostUnreachable: timed out"))[0] == "… no answer", (
        "a node that never answered may be booting"
    )


def test_the_board_keeps_polling_after_an_error_and_can_be_stopped(home: Path, tmp_path: Path) -> None:
    shown: list[tuple[str, str]] = []
    answers: list[Sequence[NodeStatus] | Exception] = [[], RuntimeError("no"), [HEALTHY], [HEALTHY]]
    done = threading.Event()

    def ask() -> Sequence[NodeStatus]:
        if not answers:
            done.set()
            return [HEALTHY]
        answer = answers.pop(0)
        if isinstance(answer, Exception):
            raise answer
        return answer

    status_board = Board(
        Params(nodes=["sw1"], swarm_managers=1),
        Cluster("lab"),
        lambda page, text: shown.append((page, text)),
        ask=ask,
        first_s=0.01,
        slowest_s=0.02,
        shared=SharedPoll("lab", tmp_path),
    )
    status_board.start()
    assert done.wait(10)
    status_board.stop()
    status_board._thread.join(10)
    assert not status_board._thread.is_alive()
    assert "the board cannot refresh: no" in shown[1][1]
    assert "· not there" in shown[0][1] and "✔ Synced" in shown[-1][1] and "updated" in shown[-1][1]
    assert '<img alt="Cluster lab: sw1: machine ✔ answers' in shown[-1][0] and "<table " in shown[-1][0]


def test_boards_of_one_cluster_share_one_poll(tmp_path: Path) -> None:
    """Sharing also works across processes, because the boards share only a file."""
    polls: list[int] = []
    page = RenderedPage("<p>", "well", "well", [["sw1", "engine"]], time.time(), 60.0)

    def poll(before: RenderedPage | None) -> RenderedPage:
        polls.append(1)
        assert before is None
        return page

    one, other, stranger = SharedPoll("lab", tmp_path), SharedPoll("lab", tmp_path), SharedPoll("lab2", tmp_path)
    with one._try_lock() as ours:
        assert ours and other.take(poll) is None, "another board is polling"
    assert one.take(poll) == page and other.take(poll) == page and len(polls) == 1
    assert stranger.take(poll) == page and len(polls) == 2
    assert {oct(path.stat().st_mode & 0o777) for path in tmp_path.iterdir() if path.suffix != ".lock"} == {"0o600"}


def test_a_stalled_board_does_not_block_the_others(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    one, other = SharedPoll("lab", tmp_path), SharedPoll("lab", tmp_path)
    page = RenderedPage("<p>", "well", "well", [], time.time(), 60.0)
    with one._try_lock():
        assert other.take(lambda before: page) is None
        monkeypatch.setattr(shared_poll, "_LOCK_TIMEOUT_S", 0.0)
        assert other.take(lambda before: page) == page


def test_poll_results_are_not_shared_through_a_world_writable_folder(tmp_path: Path) -> None:
    """Another user could inject HTML or hold the lock forever."""
    shared, polls = SharedPoll("lab", tmp_path), []
    foreign = RenderedPage("<p>theirs", "theirs", "theirs", [], time.time(), 60.0)
    assert shared.take(lambda before: foreign) == foreign
    tmp_path.chmod(0o777)
    page = replace(foreign, html="<p>ours")
    with SharedPoll("lab", tmp_path)._try_lock():
        assert shared.take(lambda before: (polls.append(before), page)[1]) == page
    assert polls == [None]


def test_a_shared_poll_result_expires_after_its_interval(tmp_path: Path) -> None:
    shared = SharedPoll("lab", tmp_path)
    old = RenderedPage("<p>", "old", "old", [], time.time() - 10, 5.0)
    assert shared.take(lambda before: old) == old
    previous_pages: list[RenderedPage | None] = []
    new = replace(old, text="new", at=time.time() + 3600)
    assert shared.take(lambda before: (previous_pages.append(before), new)[1]) == new
    assert previous_pages == [old] and new.due_s() == 0.0, "setting the clock back must not stop the boards"


def test_healthy_states_from_an_old_poll_are_forgotten(home: Path, tmp_path: Path) -> None:
    """The cluster may have been destroyed and rebuilt in the meantime."""
    status_board = Board(
        Params(nodes=["sw1"], swarm_managers=1),
        Cluster("lab"),
        lambda page, text: None,
        ask=lambda: [BARE],
        shared=SharedPoll("lab", tmp_path),
    )
    before = RenderedPage("", "", "", [["sw1", "engine"]], time.time(), 1.0)
    assert "✘ inactive" in status_board._poll(before).text
    assert "· inactive" in status_board._poll(replace(before, at=time.time() - 3600)).text


@pytest.mark.parametrize("content", ["", "{", "[]", '{"html": 1}', "null"])
def test_an_invalid_shared_poll_cache_is_ignored(content: str, tmp_path: Path) -> None:
    shared = SharedPoll("lab", tmp_path)
    shared._file.write_text(content)
    page = RenderedPage("<p>", "well", "well", [], time.time(), 60.0)
    assert shared.take(lambda before: page) == page
    shared._file.with_suffix(".lock").unlink()
    (tmp_path / "elsewhere").write_text("")
    shared._file.with_suffix(".lock").symlink_to(tmp_path / "elsewhere")
    shared._file.unlink()
    assert shared.take(lambda before: page) == page, "without a usable lock, each board polls on its own"


def test_the_status_has_no_rows_without_an_inventory(home: Path) -> None:
    status_board = Board(Params(), Cluster("lab"), lambda page, text: None)
    assert status_board._query_nodes() == []


def test_no_board_is_shown_outside_a_notebook_or_during_a_run(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    show_board(Params(), Cluster("lab"))
    assert board._boards == []
    monkeypatch.setattr(board, "is_interactive_kernel", lambda: True)
    monkeypatch.setenv("SWARMBOOK_BOARD", "off")
    show_board(Params(), Cluster("lab"))
    assert board._boards == []
