"""Phase 09 and `swarmbook use`: when the workload runs, what it reports, and where it keeps its journals."""

import json
from collections.abc import Callable
from pathlib import Path

import pymysql
import pytest
from click.testing import CliRunner

from swarmbook.api.selection import BUILD_NOTEBOOKS, selected_notebooks
from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.cli import main
from swarmbook.cli.workload import progress_line
from swarmbook.components.workload.connections import DirectConnector, SshConnector, login_of, role_connectors
from swarmbook.components.workload.folder import (
    create_workload_folder,
    last_run_folder,
    mark_tables_removed,
    save_figures,
    workload_lock,
)
from swarmbook.components.workload.run import _member_checks, draw_workload, figures_table
from swarmbook.model.phases import PHASES, Kind
from swarmbook.params import Params
from swarmbook.phases.workload.step import _member_and_tls
from swarmbook.testing.errors import raises
from swarmbook.workload.accounts import TOTAL_BALANCE
from swarmbook.workload.oracle import Verdict
from swarmbook.workload.session import DatabaseError, Session
from swarmbook.workload.tally import Commit, Counters, ReadResult

COUNTERS = Counters(
    10.0,
    tuple(Commit(at / 10, 0.02, at == 50) for at in [*range(20), *range(50, 100)]),
    (ReadResult(1.0, True, TOTAL_BALANCE), ReadResult(2.0, False, TOTAL_BALANCE)),
    ((0.0, "galera-sw1"), (5.0, "galera-sw2")),
    failed=4,
)
PASSING = Verdict(70, (), (), (), (), TOTAL_BALANCE, 1, 2)


def test_the_workload_phase_runs_only_on_request() -> None:
    assert PHASES["09"].kind is Kind.MAINTENANCE
    assert "09" not in BUILD_NOTEBOOKS and "09" not in selected_notebooks(Params(with_endpoint=True), None, None, None)
    assert selected_notebooks(Params(), None, None, "09") == ["09"]
    assert "swarmbook use params/lab.yaml" in CliRunner().invoke(main, ["use", "--help"]).output


def test_the_use_command_suggests_swarmbook_run_if_there_is_no_cluster(home: Path) -> None:
    (home / "p.yaml").write_text("cluster: nowhere-at-all\n")
    result = CliRunner().invoke(main, ["use", str(home / "p.yaml")])
    assert (
        result.exit_code == 2
        and "swarmbook explain cluster-not-there" in result.output
        and "next:     swarmbook run" in result.output
    )


def test_the_progress_line_shows_throughput_latency_and_the_writer() -> None:
    assert progress_line(Counters(0.0)) == "0 s · 0 commits · 0 per second · writer none"
    assert progress_line(COUNTERS) == "10 s · 70 commits · 10 per second · p95 latency 20 ms · writer galera-sw2"
    assert progress_line(Counters(12.0, COUNTERS.commits, (), COUNTERS.writer_sessions)).endswith(
        "writer galera-sw2 · no commit for 2.1 s"
    )


def test_the_statistics_table_and_the_chart_show_the_same_outage() -> None:
    from swarmbook.workload.figures import compute_figures

    measured = compute_figures(COUNTERS)
    assert measured.gap_s == pytest.approx(3.1) and measured.gap_at == pytest.approx(1.9)
    text = figures_table(measured).to_text()
    assert "70, 7.0 per second" in text and "3.10 s, starting at 1.9 s" in text
    assert "galera-sw1 (from 0.0 s), then galera-sw2 (from 5.0 s)" in text
    assert "no commit for 3.1 s" in draw_workload(COUNTERS) and "galera-sw2 is the writer" in draw_workload(COUNTERS)
    late = draw_workload(COUNTERS, 4.0)
    assert "no commit" not in late and "galera-sw2 is the writer" in late, (
        "a writer that took over before the window must still be shown"
    )
    json.dumps(measured.to_json())


@pytest.mark.parametrize(
    ("verdict", "expected"),
    [
        (Verdict(70, ((1, 7),), (), (), (), TOTAL_BALANCE, 0, 0), "1 missing: 7 of writer 1"),
        (Verdict(70, (), ((2, 3),), (), (), TOTAL_BALANCE, 0, 0), "1 duplicated: 3 of writer 2"),
        (Verdict(70, (), (), ((9, 1),), (), TOTAL_BALANCE, 0, 0), "1 of writer 9"),
        (Verdict(70, tuple((1, n) for n in range(9)), (), (), (), TOTAL_BALANCE, 0, 0), "4 of writer 1, ..."),
        (Verdict(70, (), (), (), (3, 4), TOTAL_BALANCE, 0, 0), "all but 3, 4"),
        (Verdict(70, (), (), (), (3,), TOTAL_BALANCE - 5, 0, 0), str(TOTAL_BALANCE - 5)),
        ("Connection refused", "no answer: Connection refused"),
    ],
)
def test_each_kind_of_consistency_violation_fails_a_workload_check(verdict: Verdict | str, expected: str) -> None:
    rows = _member_checks("galera-sw1", 70, verdict)
    assert [row for row in rows if not row.ok and expected in row.seen], rows
    assert all(row.ok for row in _member_checks("galera-sw1", 70, PASSING))
    assert "3: 1 present, 2 absent" in {row.seen for row in _member_checks("galera-sw1", 70, PASSING)}


def test_only_one_workload_runs_at_a_time(home: Path) -> None:
    with workload_lock("lab"), raises(Code.LOCK_HELD, "swarmbook use PARAMS"), workload_lock("lab"):
        pass
    with workload_lock("lab"):
        pass


def test_the_last_completed_run_is_found(home: Path) -> None:
    with raises(Code.OUT_OF_ORDER, "swarmbook use PARAMS"):
        last_run_folder("lab")
    first, second = create_workload_folder("lab"), create_workload_folder("lab")
    with raises(Code.OUT_OF_ORDER):
        last_run_folder("lab")
    save_figures(second, {})
    assert last_run_folder("lab") == second, "the other run did not finish"
    save_figures(first, {})
    assert last_run_folder("lab").parent == first.parent
    mark_tables_removed("lab")
    with raises(Code.OUT_OF_ORDER, "swarmbook use"):
        last_run_folder("lab")


def test_the_workload_uses_a_published_port_or_else_ssh(open_book: Callable[..., Book]) -> None:
    by_ssh = role_connectors(open_book("09"), "writer")
    assert [type(connector) for connector in by_ssh] == [SshConnector] * 4 and by_ssh[0].name == "sw1"
    direct = role_connectors(open_book("09", endpoint_writer_port=3307), "writer")
    assert [type(connector) for connector in direct] == [DirectConnector] * 4
    assert type(role_connectors(open_book("09", endpoint_writer_port=3307), "reader")[0]) is SshConnector


def test_the_workload_requires_an_application_user(open_book: Callable[..., Book]) -> None:
    with raises(Code.USAGE, "mariadb_user"):
        login_of(open_book("09", mariadb_user="", mariadb_database=""))


class _Connection:
    def __init__(self, lost: bool) -> None:
        self._lost = lost

    def cursor(self) -> _Connection:
        return self

    def __enter__(self) -> _Connection:
        return self

    def __exit__(self, *_: object) -> None:
        return None

    def execute(self, sql: str, values: object = None) -> None:
        self._sql = sql
        if self._lost:
            raise pymysql.OperationalError(2013, "Lost connection to MySQL server during query")

    def fetchall(self) -> list[tuple[str, str]]:
        return [("galera-sw1", "TLSv1.3")]

    def close(self) -> None:
        return None


class _FlakyConnector:
    """A connector that first refuses, then loses its session, and then works."""

    name = "sw1 through SSH"

    def __init__(self) -> None:
        self.opened = 0

    def open(self) -> Session:
        self.opened += 1
        if self.opened == 1:
            raise DatabaseError("it does not let the application in", where=self.name, seen="Lost connection")
        return Session(_Connection(lost=self.opened == 2), self.name)


def test_a_lost_endpoint_session_is_reopened() -> None:
    """Under load, HAProxy may close a new session because the member's agent responded late."""
    connector = _FlakyConnector()
    assert _member_and_tls(connector) == ("galera-sw1", "TLSv1.3") and connector.opened == 3
