"""The workload against an in-memory database with injected faults, and the oracle's ability to detect errors."""

import itertools
import threading
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.base.errors import ForeignData, WorldError
from swarmbook.testing.errors import raises
from swarmbook.workload import accounts
from swarmbook.workload.accounts import (
    ACCOUNT_COUNT,
    INITIAL_BALANCE,
    TABLE_COMMENT,
    TABLES,
    TOTAL_BALANCE,
    Bank,
    Transfer,
    plan_transfer,
    prepare,
    read_bank,
)
from swarmbook.workload.application import Application, Reader, Writer
from swarmbook.workload.figures import commit_gaps, compute_figures, percentile, split_into_intervals, writer_changes
from swarmbook.workload.journal import Journal, JournalWriter, journal_path, parse_journal, read_journals
from swarmbook.workload.oracle import compare_with_journals
from swarmbook.workload.session import Client, DatabaseError, Session
from swarmbook.workload.tally import Commit, Counters, ReadResult, Tally

#: The faults to inject into a statement or a COMMIT. An empty string means no fault, and a number is a server error.
#: A COMMIT can lose its connection before or after it takes effect.
STATEMENT = st.sampled_from(["", "", "", "", "", "", "lost"])
COMMIT = st.sampled_from(["", "", "", "lost-before", "lost-after", "1213", "1290", "1180"])


class FakeDatabase:
    """An in-memory database that injects faults from lists, and works normally once they are exhausted."""

    name = "memory"

    def __init__(self, statement_faults: list[str] | None = None, commits: list[str] | None = None) -> None:
        self.balances: dict[int, int] = {}
        self.transfers: dict[tuple[int, int], Transfer] = {}
        self.tables: list[tuple[str, str]] = []
        self._statement_faults, self._commits = iter(statement_faults or []), iter(commits or [])

    def open(self) -> Session:
        return FakeSession(self)

    def next_statement_fault(self) -> str:
        return next(self._statement_faults, "")

    def commit(self) -> str:
        return next(self._commits, "")

    @property
    def bank(self) -> Bank:
        return Bank(dict(self.balances), tuple((w, n, transfer) for (w, n), transfer in self.transfers.items()))


def lost(number: int = 0) -> DatabaseError:
    return DatabaseError("no", number=number, where="memory", seen="lost", next="none")


class FakeSession(Session):
    def __init__(self, database: FakeDatabase) -> None:
        super().__init__(None, "memory")
        self.world, self.pending = database, []  # type: ignore[var-annotated]
        self.snapshot = False

    def query(self, sql: str, *values: Any) -> list[tuple[Any, ...]]:
        database = self.world
        if "information_schema" in sql:
            return database.tables
        if sql.startswith("SELECT @@"):
            return [("galera-memory",)]
        if sql.startswith(("DROP", "CREATE", "SET", "START", "SELECT 1 FROM")) or sql == "SELECT 1":
            self.snapshot |= "FROM" in sql
            return [(1,)] if "FROM" in sql and values in database.transfers else []
        if self.snapshot and sql.endswith("FOR UPDATE"):
            raise lost(1020)  # simulates innodb_snapshot_isolation after another session changed the row
        if database.next_statement_fault():
            raise lost()
        if sql.startswith("SELECT id, balance"):
            return [(key, balance) for key, balance in database.balances.items() if not values or key in values]
        if sql.startswith("SELECT writer"):
            return [(w, n, t.source, t.target, t.amount) for (w, n), t in database.transfers.items()]
        if sql.startswith("SELECT (SELECT"):
            return [(int(values in database.transfers), sum(database.balances.values()))]
        if sql.startswith("INSERT") and (values[0], values[1]) in database.transfers:
            raise lost(1062)
        assert sql.startswith(("UPDATE", "INSERT")), sql
        self.pending.append((sql[:6], values))
        return []

    def write(self, sql: str, rows: Any) -> None:
        self.world.balances = dict(rows)

    def commit(self) -> None:
        fault = self.world.commit() if self.pending else ""
        if fault in ("", "lost-after"):
            for kind, values in self.pending:
                if kind == "UPDATE":
                    self.world.balances[values[1]] = values[0]
                else:
                    self.world.transfers[values[0], values[1]] = Transfer(*values[2:])
        self.pending, self.snapshot = [], False
        if fault:
            raise lost(int(fault) if fault.isdigit() else 0)

    def close(self) -> None:
        self.pending = []


def client(database: FakeDatabase, stopping: threading.Event | None = None) -> Client:
    return Client([database], 0, stopping or threading.Event(), lambda member: None)


@pytest.fixture
def completed_run(tmp_path: Path) -> tuple[list[Journal], Bank]:
    """Two writers' journals, and the resulting database contents."""
    return run_writers(tmp_path, FakeDatabase(), 20)


_folders = itertools.count()


def run_writers(folder: Path, database: FakeDatabase, count: int) -> tuple[list[Journal], Bank]:
    folder = folder / str(next(_folders))
    folder.mkdir()
    accounts.prepare(database.open())
    for number in (1, 2):
        journal = JournalWriter(journal_path(folder, number), number)
        writer = Writer(number, client(database), journal, Tally(), 0.0)
        for each in range(1, count + 1):
            writer.transfer(each)
        journal.close()
    return read_journals(folder), read_bank(FakeDatabase.open(without_faults(database)))


def without_faults(database: FakeDatabase) -> FakeDatabase:
    """Return a database with the same data and no faults."""
    result = FakeDatabase()
    result.balances, result.transfers = database.balances, database.transfers
    return result


@pytest.mark.slow
@settings(max_examples=150, deadline=None)
@given(statement_faults=st.lists(STATEMENT, max_size=80), commits=st.lists(COMMIT, max_size=40))
def test_no_acknowledged_transfer_is_lost_under_any_faults(
    statement_faults: list[str], commits: list[str], tmp_path_factory: pytest.TempPathFactory
) -> None:
    all_journals, bank = run_writers(tmp_path_factory.mktemp("w"), FakeDatabase(statement_faults, commits), 10)
    verdict = compare_with_journals(all_journals, bank)
    assert verdict.passed, verdict
    assert verdict.total == TOTAL_BALANCE
    known = sum(len(journal.acknowledged | journal.undone | journal.unknown) for journal in all_journals)
    assert known == 20, "each transfer has an outcome"
    assert len(bank.transfers) == verdict.acknowledged + verdict.unknown_present


def test_one_retry_recovers_from_a_single_commit_failure(tmp_path: Path) -> None:
    for fault in ("lost-before", "lost-after", "1213", "1290", "1180"):
        all_journals, bank = run_writers(tmp_path, FakeDatabase(commits=[fault]), 3)
        assert all(journal.acknowledged == {1, 2, 3} and not journal.unknown for journal in all_journals), fault
        assert compare_with_journals(all_journals, bank).passed


def test_an_ambiguous_commit_is_recorded_as_unknown(tmp_path: Path) -> None:
    all_journals, bank = run_writers(tmp_path, FakeDatabase(commits=["1180", "1213"]), 3)
    assert all_journals[0].unknown == {1}, "the first attempt may have committed"
    verdict = compare_with_journals(all_journals, bank)
    assert verdict.passed and (verdict.unknown_present, verdict.unknown_absent) == (0, 1)
    all_journals, _ = run_writers(tmp_path, FakeDatabase(commits=["1213", "1290"]), 3)
    assert all_journals[0].undone == {1} and not all_journals[0].unknown


# -- the oracle detects errors -----------------------------------------------------------------------------------------


def without(bank: Bank, at: int, *, adjust_balances: bool) -> Bank:
    """Return the bank without one transfer. With ``adjust_balances``, also undo its effect on the balances."""
    _, _, removed = bank.transfers[at]
    balances = dict(bank.balances)
    if adjust_balances:
        balances[removed.source] += removed.amount
        balances[removed.target] -= removed.amount
    return Bank(balances, bank.transfers[:at] + bank.transfers[at + 1 :])


@pytest.mark.slow
@settings(deadline=None)
@given(at=st.integers(0, 39), adjust_balances=st.booleans())
def test_the_oracle_detects_a_lost_transfer(
    at: int, adjust_balances: bool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    all_journals, bank = run_writers(tmp_path_factory.mktemp("w"), FakeDatabase(), 20)
    writer, number, transfer = bank.transfers[at]
    verdict = compare_with_journals(all_journals, without(bank, at, adjust_balances=adjust_balances))
    assert not verdict.passed and verdict.lost == ((writer, number),)
    assert bool(verdict.wrong_balances) == (not adjust_balances and transfer.amount > 0)


@settings(deadline=None)
@given(at=st.integers(0, 39))
def test_the_oracle_detects_a_duplicate_transfer(at: int, tmp_path_factory: pytest.TempPathFactory) -> None:
    all_journals, bank = run_writers(tmp_path_factory.mktemp("w"), FakeDatabase(), 20)
    verdict = compare_with_journals(all_journals, replace(bank, transfers=(*bank.transfers, bank.transfers[at])))
    assert not verdict.passed and verdict.duplicated == (bank.transfers[at][:2],)


@given(account=st.integers(0, ACCOUNT_COUNT - 1), delta=st.integers(-500, 500).filter(bool))
def test_the_oracle_detects_a_changed_total(account: int, delta: int) -> None:
    balances = dict.fromkeys(range(ACCOUNT_COUNT), INITIAL_BALANCE)
    assert compare_with_journals([], Bank(balances, ())).passed
    verdict = compare_with_journals([], Bank({**balances, account: INITIAL_BALANCE + delta}, ()))
    assert not verdict.passed and verdict.total == TOTAL_BALANCE + delta and verdict.wrong_balances == (account,)


def test_the_oracle_detects_a_lost_update_that_preserves_the_total(completed_run: tuple[list[Journal], Bank]) -> None:
    all_journals, bank = completed_run
    verdict = compare_with_journals(
        all_journals, Bank({**bank.balances, 0: bank.balances[0] + 5, 1: bank.balances[1] - 5}, bank.transfers)
    )
    assert not verdict.passed and verdict.total == TOTAL_BALANCE and verdict.wrong_balances == (0, 1)


def test_the_oracle_detects_a_missing_account(completed_run: tuple[list[Journal], Bank]) -> None:
    all_journals, bank = completed_run
    remaining = {key: balance for key, balance in bank.balances.items() if key}
    assert not compare_with_journals(all_journals, Bank(remaining, bank.transfers)).passed


def test_the_oracle_detects_a_transfer_that_was_never_sent(completed_run: tuple[list[Journal], Bank]) -> None:
    all_journals, bank = completed_run
    writer, number, sent = bank.transfers[3]
    for unexpected in ((1, 999, sent), (9, 1, sent), (writer, number, replace(sent, amount=sent.amount + 1))):
        others = [row for row in bank.transfers if row[:2] != unexpected[:2]]
        assert compare_with_journals(all_journals, replace(bank, transfers=(*others, unexpected))).unexpected == (
            unexpected[:2],
        )
    undone = [replace(all_journals[0], acknowledged=frozenset(), undone=all_journals[0].acknowledged), all_journals[1]]
    assert len(compare_with_journals(undone, bank).unexpected) == 20, (
        "a transfer that is known to have failed must be absent"
    )


# -- the journal -------------------------------------------------------------------------------------------------------


def lines(folder: Path, database: FakeDatabase | None = None) -> bytes:
    journal = JournalWriter(folder / "writer-1.jsonl", 1)
    writer = Writer(1, client(database or FakeDatabase()), journal, Tally(), 0.0)
    (database or FakeDatabase()).balances = dict.fromkeys(range(ACCOUNT_COUNT), INITIAL_BALANCE)
    for number in range(1, 6):
        writer.transfer(number)
    journal.close()
    return (folder / "writer-1.jsonl").read_bytes()


def test_a_written_journal_can_be_read_back(tmp_path: Path) -> None:
    database = FakeDatabase()
    database.balances = dict.fromkeys(range(ACCOUNT_COUNT), INITIAL_BALANCE)
    result = parse_journal(lines(tmp_path, database), "x")
    assert result.writer == 1 and result.acknowledged == {1, 2, 3, 4, 5} and result.ended and not result.unknown
    with pytest.raises(FileExistsError):
        JournalWriter(tmp_path / "writer-1.jsonl", 1)


def test_a_truncated_journal_is_read_up_to_its_last_complete_line(tmp_path: Path) -> None:
    database = FakeDatabase()
    database.balances = dict.fromkeys(range(ACCOUNT_COUNT), INITIAL_BALANCE)
    data = lines(tmp_path, database)
    for length in range(len(data)):
        result = parse_journal(data[:length], "x")
        assert not result.ended or length == len(data)
        assert result.acknowledged <= {1, 2, 3, 4, 5}
        assert compare_with_journals([result], database.bank).lost == (), (
            "a sent transfer without an acknowledgement counts as unknown"
        )


def test_a_modified_journal_is_rejected(tmp_path: Path) -> None:
    database = FakeDatabase()
    database.balances = dict.fromkeys(range(ACCOUNT_COUNT), INITIAL_BALANCE)
    journal_lines = lines(tmp_path, database).splitlines(keepends=True)
    for at in range(len(journal_lines) - 1):
        for changed in (
            [*journal_lines[:at], *journal_lines[at + 1 :]],
            [*journal_lines[:at], journal_lines[at], *journal_lines[at:]],
            [*journal_lines[:at], journal_lines[at].replace(b'"number":', b'"number":1'), *journal_lines[at + 1 :]],
        ):
            with raises(Code.UNEXPECTED, "x, line "):
                parse_journal(b"".join(changed), "x")
    with pytest.raises(WorldError):
        parse_journal(b"".join(journal_lines) + journal_lines[-1], "x")


# -- accounts, readers, figures ----------------------------------------------------------------------------------------


@given(st.dictionaries(st.integers(0, 1), st.integers(0, 2000), min_size=2), st.integers(1, 10))
def test_no_account_falls_below_zero(balances: dict[int, int], amount: int) -> None:
    transfer = plan_transfer(0, 1, amount, balances)
    assert {transfer.source, transfer.target} == {0, 1} and 0 <= transfer.amount <= min(
        amount, balances[transfer.source]
    )


def test_a_reader_counts_stale_reads_and_wrong_totals() -> None:
    database, tally = FakeDatabase(), Tally()
    accounts.prepare(database.open())
    database.transfers[1, 7] = Transfer(0, 1, 5)
    reader = Reader(client(database), tally, 0.0)
    reader.read(1, 7)
    reader.read(1, 8)
    database.balances[0] -= 1
    reader.read(1, 7)
    counters = tally.snapshot()
    assert [(each.stale, each.total - TOTAL_BALANCE) for each in counters.reads] == [(False, 0), (True, 0), (False, -1)]
    result = compute_figures(counters)
    assert (result.reads, result.stale, result.wrong) == (3, 1, 1)


def test_the_application_starts_and_stops(tmp_path: Path) -> None:
    database = FakeDatabase()
    row_lock = threading.Lock()

    class LockingSession(FakeSession):
        """Holds its row locks until the transaction ends, like a real database."""

        def query(self, sql: str, *values: Any) -> list[tuple[Any, ...]]:
            if "FOR UPDATE" in sql:
                row_lock.acquire()
                self.holds = True
            return super().query(sql, *values)

        def commit(self) -> None:
            super().commit()
            if getattr(self, "holds", False):
                self.holds = False
                row_lock.release()

    database.open = lambda: LockingSession(database)  # type: ignore[method-assign]
    application = Application([database], [database], tmp_path, 3)
    application.prepare()
    progress: list[Counters] = []
    with application:
        application.run_for(0.3, progress.append, 0.1)
    counters = application.snapshot()
    assert progress and len(counters.commits) >= len(progress[-1].commits) > 0 and counters.reads
    all_journals = read_journals(tmp_path)
    assert len(all_journals) == 3 and all(journal.ended for journal in all_journals)
    assert compare_with_journals(all_journals, database.bank).passed
    assert sum(len(journal.acknowledged) for journal in all_journals) == len(counters.commits)


def test_an_internal_error_stops_the_workload_and_is_raised(tmp_path: Path) -> None:
    class Broken(FakeDatabase):
        def open(self) -> Session:
            raise ZeroDivisionError("ours")

    application = Application([Broken()], [Broken()], tmp_path, 2)
    with pytest.raises(ZeroDivisionError), application:
        application.run_for(30, lambda counters: None)


COMMITS = st.lists(
    st.builds(Commit, st.floats(0, 100), st.floats(0, 20), st.booleans()).map(lambda each: each), max_size=50
).map(lambda several: tuple(sorted(several, key=lambda commit: commit.elapsed_s)))


@given(COMMITS)
def test_latency_and_throughput_figures_are_consistent_for_any_list_of_commits(commits: tuple[Commit, ...]) -> None:
    result = compute_figures(Counters(100.0, commits))
    assert result.acknowledged == len(commits)
    assert result.median_s <= result.p95_s <= result.p99_s <= result.slowest_s
    assert 100.0 / (len(commits) + 1) <= result.gap_s + 1e-9
    assert sum(other - one for one, other in commit_gaps(commits, 100.0, 0.0)) == pytest.approx(100.0)
    width, cols = split_into_intervals(commits, 0.0, 100.0 + 1e-6)
    assert sum(each.per_second * min(width, 100.0 + 1e-6 - each.begin) for each in cols) == pytest.approx(len(commits))
    assert len(cols) <= 161


@given(st.lists(st.floats(0, 10), min_size=1), st.floats(1, 100))
def test_a_percentile_is_always_one_of_the_values(values: list[float], percent: float) -> None:
    result = percentile(values, percent)
    assert result in values and sum(each <= result for each in values) >= len(values) * percent / 100 - 1e-6


def test_each_change_of_writer_is_listed() -> None:
    assert writer_changes([(5.0, "b"), (1.0, "a"), (1.1, "a"), (5.2, "b"), (9.0, "a")]) == (
        (1.0, "a"),
        (5.0, "b"),
        (9.0, "a"),
    )
    assert ReadResult(1.0, False, TOTAL_BALANCE).total == TOTAL_BALANCE


def test_a_client_fails_over_to_the_next_connector_and_gives_up_when_stopping() -> None:
    class Unreachable(FakeDatabase):
        def open(self) -> Session:
            raise lost()

    met: list[str] = []
    connected = Client([Unreachable(), FakeDatabase()], 0, threading.Event(), met.append)
    connected.session()
    assert met == ["galera-memory"]
    stopping = threading.Event()
    stopping.set()
    with pytest.raises(DatabaseError):
        Client([Unreachable()], 0, stopping, met.append).session()


def test_a_table_that_the_workload_did_not_create_is_not_dropped() -> None:
    database = FakeDatabase()
    database.tables = [(TABLES[0], TABLE_COMMENT), (TABLES[1], "our orders")]
    dropped: list[str] = []

    class RecordingSession(FakeSession):
        def query(self, sql: str, *values: Any) -> list[tuple[Any, ...]]:
            dropped.extend([sql] if sql.startswith("DROP") else [])
            return super().query(sql, *values)

    with pytest.raises(ForeignData, match=TABLES[1]):
        prepare(RecordingSession(database))
    assert not dropped
    database.tables = [(TABLES[0], TABLE_COMMENT), (TABLES[1], TABLE_COMMENT)]
    prepare(RecordingSession(database))
    assert len(dropped) == 2
