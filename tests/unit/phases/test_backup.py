"""Backup and restore: stream validation, snapshot tags, planning, and the restic adapter."""

import itertools
import os
import random
import struct
import subprocess
import sys
import zlib
from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.backup import restic as restic_module
from swarmbook.components.backup.mbstream import InvalidBackupStream, Reader, required_space
from swarmbook.components.backup.repository import contents_of, record_repository_use, repository_address
from swarmbook.components.backup.restic import Contents, Restic
from swarmbook.components.backup.source import choose_backup_source
from swarmbook.components.backup.table_checks import TableReport, parse_table_report
from swarmbook.components.galera.agents import AgentStatus
from swarmbook.model.archive import Segment
from swarmbook.model.archive import tags_of as segment_tags
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.pitr import Obstacle, Refusal, ReplayRange, RestorePlan, parse_target
from swarmbook.model.snapshots import Snapshot, read_snapshots, retained_snapshots, select_snapshot, tags_of
from swarmbook.params import Params
from swarmbook.phases.backup.restore_test import compare_checksums
from swarmbook.phases.backup.step import RepositoryState, TakeBackup
from swarmbook.phases.restore.install import restore_marker
from swarmbook.phases.restore.probe import DataDirectory
from swarmbook.phases.restore.source import RestoreSource, unreachable_target_error
from swarmbook.phases.restore.step import DesiredRestore, Restore, RestoreState
from swarmbook.render.changes import sentence
from swarmbook.ssh.channel import CommandStreams, Output
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import Fleet
from swarmbook.ssh.framing import Frame, FrameFilter
from swarmbook.testing.errors import raises
from tests.skips import require_programs

NOW = datetime(2030, 1, 2, 3, 4, 5, tzinfo=UTC)
UUID = "a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef"
FILE = "galera.mbstream"


# -- the stream ----------------------------------------------------------------------------------------------------------


def chunk(path: str, content: bytes, offset: int = 0) -> bytes:
    head = struct.pack("<8sBcI", b"XBSTCK01", 0, b"P", len(path)) + path.encode()
    return head + struct.pack("<QQI", len(content), offset, zlib.crc32(content)) + content


def end_of_file(path: str) -> bytes:
    return struct.pack("<8sBcI", b"XBSTCK01", 0, b"E", len(path)) + path.encode()


STREAM = b"".join(
    [
        chunk("ibdata1", b"x" * 900), chunk("app/t.ibd", b"a" * 300), chunk("app/t.ibd", b"b" * 30, 300), end_of_file("app/t.ibd"), end_of_file("ibdata1"),
        chunk("app/db.opt", b""), end_of_file("app/db.opt"), chunk("mariadb_backup_galera_info", f"{UUID}:30 0\n".encode()), end_of_file("mariadb_backup_galera_info"),
        chunk("mariadb_backup_info", b"uuid = 1\nserver_version = 11.8.9-MariaDB-0+deb13u1 from Debian\nbinlog_pos = \n"), end_of_file("mariadb_backup_info"),
    ]
)  # fmt: skip


def read(stream: bytes, size: int = 1 << 20) -> Any:
    reader = Reader()
    for at in range(0, len(stream), size):
        reader.feed(stream[at : at + size])
    return reader.end()


@given(st.integers(1, 700))
def test_a_backup_stream_is_parsed_in_chunks_of_any_size(size: int) -> None:
    info = read(STREAM, size)
    assert (info.size, info.files) == (len(STREAM), 5)
    assert info.position == f"{UUID}:30" and info.server == "11.8.9-MariaDB-0+deb13u1" and info.gtid == ""


@given(st.integers(1, 60))
def test_remove_rename_and_seek_chunks_are_accepted(size: int) -> None:
    def head(kind: bytes) -> bytes:
        return struct.pack("<8sBcI", b"XBSTCK01", 0, kind, 3) + b"old"

    ddl = head(b"D") + head(b"R") + struct.pack("<I", 5) + b"app/x" + head(b"S") + struct.pack("<Q", 8192)
    assert read(ddl + STREAM, size).files == 5


def test_gtids_are_read_from_the_backup_metadata() -> None:
    with_gtid = chunk("mariadb_backup_galera_info", f"{UUID}:30 0-1-17".encode()) + end_of_file(
        "mariadb_backup_galera_info"
    )
    info = chunk(
        "mariadb_backup_info", b"binlog_pos = filename 'b.1', position '4', GTID of the last change '0-1-17,1-2-3'\n"
    )
    assert read(with_gtid + info + end_of_file("mariadb_backup_info")).gtid == "0-1-17,1-2-3"


def test_a_backup_stream_truncated_at_any_byte_is_rejected() -> None:
    for length in range(len(STREAM)):
        with pytest.raises(InvalidBackupStream):
            read(STREAM[:length])


def test_a_corrupted_byte_in_a_backup_stream_never_gives_a_wrong_position() -> None:
    rng = random.Random(7)
    for _ in range(400):
        at = rng.randrange(len(STREAM))
        corrupted = STREAM[:at] + bytes([STREAM[at] ^ rng.randrange(1, 256)]) + STREAM[at + 1 :]
        try:
            info = read(corrupted)
        except InvalidBackupStream:
            continue
        assert info.position in ("", f"{UUID}:30"), "checksums cover the content, but not flags and offsets"


@given(st.binary(max_size=300))
def test_arbitrary_bytes_are_rejected_as_a_backup_stream(junk: bytes) -> None:
    with pytest.raises(InvalidBackupStream):
        read(junk)
    with pytest.raises(InvalidBackupStream):
        read(STREAM + b"logout\n" + junk)


# -- through SSH ---------------------------------------------------------------------------------------------------------


@given(
    st.binary(max_size=200), st.integers(1, 50), st.sampled_from([b"", b"Welcome\n"]), st.sampled_from([b"", b"bye\n"])
)
def test_login_messages_are_filtered_out_of_a_commands_output(
    own: bytes, size: int, before: bytes, after: bytes
) -> None:
    frame, received = Frame("swarmbook-0123456789abcdef"), bytearray()
    frame_filter = FrameFilter(frame, received.extend)
    stream = before + b"swarmbook-0123456789abcdef-in\n" + frame.start_marker + own + frame.end_marker + after
    for at in range(0, len(stream), size):
        frame_filter(stream[at : at + size])
    stage, output = frame.extract(frame_filter.finish(Output(0, "", "")))
    assert bytes(received) == own and stage.name == "ROOT" and output.stdout == ""


def test_a_command_that_stops_reading_its_input_times_out(fleet):
    flow = CommandStreams(sent=itertools.repeat(bytes(1 << 20)), stall_s=1)
    assert fleet()["sw1"].run(sh("sleep 15"), check=False, timeout_s=600, flow=flow).exit == 124


def test_a_host_streams_input_and_output_and_propagates_errors(fleet: Callable[..., Fleet]) -> None:
    host, received = fleet()["sw1"], bytearray()
    sent = [os.urandom(300_000) for _ in range(10)]
    result = host.run(sh("cat; echo said >&2"), flow=CommandStreams(iter(sent), received.extend))
    assert bytes(received) == b"".join(sent) and result == Output(0, "", "said\n")
    received.clear()
    result = host.run(sh("head -c 20000000 /dev/zero; exit 3"), check=False, flow=CommandStreams(sink=received.extend))
    assert len(received) == 20_000_000 and result.exit == 3, "streamed output is exempt from the size limit"

    def full(_: bytes) -> None:
        raise WorldError("full", where="here", code=Code.REPOSITORY_FAILED)

    with raises(Code.REPOSITORY_FAILED):
        host.run(sh("cat /dev/zero"), timeout_s=60, flow=CommandStreams(sink=full))

    def broken() -> Iterator[bytes]:
        yield b"x"
        raise WorldError("broken", where="here", code=Code.SNAPSHOT_DAMAGED)

    with raises(Code.SNAPSHOT_DAMAGED):
        host.run(sh("cat >/dev/null"), flow=CommandStreams(broken()))


# -- snapshots -----------------------------------------------------------------------------------------------------------


def snapshot(number: int = 1, **other: Any) -> Snapshot:
    fields = {
        "cluster": "lab", "database": "galera", "member": "galera-sw3", "position": f"{UUID}:{number}", "server": "11.8.9-MariaDB",
        "size": 1_000_000, "seconds": 2.5, "complete": True,
    }  # fmt: skip
    return Snapshot(f"{number:064x}", NOW + timedelta(hours=number), **{**fields, **other})


def restic_listing(*snapshots: Snapshot) -> list[dict[str, Any]]:
    """Return snapshots as restic lists them, with nanoseconds and the creator's UTC offset."""
    return [
        {"id": each.id, "tags": tags_of(each), "time": each.time.astimezone(timezone(timedelta(hours=2))).strftime("%Y-%m-%dT%H:%M:%S.123456789+02:00")}
        for each in snapshots
    ]  # fmt: skip


def test_a_snapshot_round_trips_through_its_tags() -> None:
    snapshots = [
        snapshot(1, gtid="0-1-2,1-1-3", chain=2, fingerprint="0a"),
        snapshot(2, complete=False, position="", size=0, seconds=0.0),
    ]
    parsed = read_snapshots(
        [*restic_listing(*reversed(snapshots)), {"id": "f" * 64, "time": "x", "tags": ["others"]}, {"id": "0"}]
    )
    assert [replace(each, time=each.time.replace(microsecond=0)) for each in parsed] == snapshots
    assert not any("," in tag for each in snapshots for tag in tags_of(each)), (
        "restic treats a comma as a tag separator"
    )


@pytest.mark.parametrize(
    "row",
    [{}, {"tags": ["swarmbook"]}, {"tags": ["swarmbook"], "id": "../x", "time": "2030-01-01T00:00:00Z"}, {"tags": ["swarmbook"], "id": "f" * 64, "time": "today"},
     {"tags": ["swarmbook", "bytes=many"], "id": "f" * 64, "time": "2030-01-01T00:00:00Z"}],
)  # fmt: skip
def test_a_malformed_snapshot_list_is_rejected(row: dict[str, Any]) -> None:
    with pytest.raises((ValueError, LookupError)):
        read_snapshots([row] if row else {})


def test_a_backup_counts_as_complete_only_with_its_completion_marker() -> None:
    data, marker = (
        snapshot(1, complete=False, position="", token="t"),
        snapshot(2, token="t", source="7-7", replicated_gtids="8-8-1,9-9-1"),
    )
    (found,) = read_snapshots(restic_listing(data, marker))
    assert replace(found, time=NOW) == replace(marker, id=data.id, marker=marker.id, time=NOW)
    assert found.time.replace(microsecond=0) == data.time
    for alone in (data, marker):
        assert [(each.id, each.complete) for each in read_snapshots(restic_listing(alone))] == [(alone.id, False)]
    assert "swarmbook" not in tags_of(data), "version 0.1.0 would delete it as incomplete"


def test_backups_from_version_0_1_0_are_listed() -> None:
    tags = ["swarmbook", "cluster=lab", "database=galera", f"position={UUID}:5", "gtid=0-1-1;7-7-3", "seconds=2.0"]
    rows = [{"id": digit * 64, "time": "2030-01-01T00:00:00Z", "tags": [*tags, f"state={state}"]} for digit, state in (("a", "complete"), ("b", "incomplete"))]  # fmt: skip
    assert [(each.complete, each.gtid) for each in read_snapshots(rows)] == [
        (True, "0-1-1,7-7-3"),
        (False, "0-1-1,7-7-3"),
    ]


def test_a_snapshot_is_selected_by_latest_or_a_unique_id() -> None:
    snapshots = [snapshot(1), snapshot(2), snapshot(3, cluster="other"), snapshot(4, complete=False)]
    assert select_snapshot(snapshots, "latest", "lab/galera") == snapshots[1]
    assert select_snapshot(snapshots, "latest", "other/galera") == snapshots[2]
    assert select_snapshot(snapshots, snapshots[2].id, "lab/galera") == snapshots[2], (
        "the restore step checks the owner"
    )
    assert select_snapshot(snapshots, "00000000", "lab/galera") is None, "the prefix is ambiguous"
    assert select_snapshot(snapshots, snapshots[3].id, "lab/galera") is None, "the snapshot is incomplete"
    assert select_snapshot([], "latest", "lab/galera") is None


def test_the_retention_policy_selects_the_backups_to_keep() -> None:
    backups = [snapshot(hours) for hours in (0, 48, 96, 24 * 40, 24 * 42, 24 * 44)]
    assert retained_snapshots("", backups) == backups == retained_snapshots(Params().backup_keep, backups)
    assert retained_snapshots("2 last", backups) == retained_snapshots("2 daily", backups) == backups[-2:]
    assert retained_snapshots("1 last, 2 monthly", backups) == [backups[2], backups[-1]]


# -- backup (phase 26) ---------------------------------------------------------------------------------------------------


def test_the_backup_source_is_the_last_synced_member_that_is_not_the_writer() -> None:
    reader, joiner = AgentStatus("c", reader=True, state="Synced"), AgentStatus("c", state="Joiner")
    agents = {"sw1": reader, "sw2": reader, "sw3": reader}
    assert choose_backup_source(agents, 3, "sw3") == "sw2"
    assert choose_backup_source(agents, 3, "") == "sw3"
    assert choose_backup_source({"sw1": reader, "sw2": joiner}, 2, "") == "sw1"
    assert choose_backup_source({"sw1": reader}, 1, "sw1") == "sw1", "the writer is the only member"
    with raises(Code.MEMBERS_NOT_SYNCED, "sw1", "sw2"):
        choose_backup_source({"sw1": reader, "sw2": joiner}, 2, "sw1")


TAKEN = snapshot(1, token="this run")


def backups(*snapshots: Snapshot, **other: Any) -> RepositoryState:
    return RepositoryState(
        "/b",
        notebook_opened=NOW,
        snapshots=snapshots,
        owner="lab/galera",
        **{"exists": True, "source": "sw3", "token": TAKEN.token, **other},
    )


def test_the_backup_plan_includes_repository_creation_and_cleanup_only_when_needed() -> None:
    plan = TakeBackup().plan
    assert [change.action for change in plan(Params(), backups(exists=False))] == [
        Action.MAKE_REPOSITORY,
        Action.BACKUP,
        Action.FORGET_BACKUPS,
    ]
    assert plan(Params(backup_keep=""), backups(snapshot(-1))) == [Change("sw3", Action.BACKUP, ("/b",))]
    assert plan(Params(), backups(TAKEN)) == [], "this run has already taken a backup"
    broken = snapshot(2, complete=False)
    assert Change("here", Action.REMOVE_BROKEN, (broken.short_id,)) in plan(Params(), backups(broken))
    assert not any(
        change.action is Action.REMOVE_BROKEN for change in plan(Params(), backups(replace(broken, cluster="b")))
    )


def test_verify_reports_a_missing_backup_a_damaged_repository_and_incomplete_snapshots() -> None:
    def failed(seen: RepositoryState) -> list[str]:
        return [check.name for check in TakeBackup().verify(Params(), seen) if not check.ok]

    assert failed(backups(TAKEN)) == []
    assert failed(backups(snapshot(-1))) == ["the backup"]
    assert failed(backups(TAKEN, check_errors="pack missing")) == ["restic's check of the repository"]
    assert failed(backups(TAKEN, snapshot(2, complete=False))) == ["snapshots of this cluster"]


def test_the_repository_address_resolves_relative_to_the_project(open_book: Callable[..., Book], home: Path) -> None:
    assert repository_address(open_book("26")) == str(home / "backups" / "lab")
    assert repository_address(open_book("26", backup_repository="kept/here")) == str(home / "kept/here")
    assert repository_address(open_book("26", backup_repository="/mnt/x")) == "/mnt/x"
    assert repository_address(open_book("26", backup_repository="sftp:me@nas:/x")) == "sftp:me@nas:/x"


def test_a_repository_that_disappeared_is_not_created_again(open_book: Callable[..., Book], repository: Restic) -> None:
    book = open_book("26", backup_repository=repository.repository)
    assert contents_of(book) is None
    record_repository_use(book)
    with raises(Code.REPOSITORY_NOT_THERE, "backup_repository"):
        contents_of(book)


def facts(checked: str, sums: str) -> dict[str, list[str]]:
    return {"checked": checked.split("\n"), "sums": sums.split("\n")}


def test_a_table_report_is_parsed_and_lists_damaged_tables() -> None:
    output = (
        "app.t\tcheck\tstatus\tOK\nmysql.log\tcheck\tnote\tThe storage engine for the table doesn't support check\n"
    )
    output += "app.u\tcheck\terror\tCorrupt\napp.u\tcheck\tstatus\tOK\n"
    report = parse_table_report(facts(output, "app.t\t17\napp.u\tNULL\n"))
    assert report.tables == {"app.t": "OK", "mysql.log": "OK", "app.u": "error: Corrupt"}
    assert report.problems == {"app.u": "error: Corrupt"} and report.checksums == {"app.t": "17", "app.u": "NULL"}
    problems = parse_table_report(facts("app.t\tcheck\tstatus\tOK\nfailed", "app.t\tNULL")).problems
    assert "app.t" in problems and len(problems) == 2, "the failed statement is a problem of its own"
    for invalid in (("app.t", ""), ("", "app.t\tmany"), ("", "app.t\t-1")):
        with pytest.raises(ValueError):
            parse_table_report(facts(*invalid))


def test_only_application_tables_are_compared_by_checksum() -> None:
    restored = TableReport({}, {"app.t": "1", "app.u": "2", "mysql.user": "3"})
    assert compare_checksums(
        restored, TableReport({}, {"app.t": "1", "app.u": "2", "mysql.user": "4", "swarmbook.writer": "5"})
    ) == (
        2,
        [],
    )
    assert compare_checksums(restored, TableReport({}, {"app.t": "1", "app.v": "2"})) == (1, ["app.u", "app.v"])


# -- restore (phase 27) --------------------------------------------------------------------------------------------------

EMPTY = DataDirectory(folder=True, free=1 << 40)
DATA = replace(EMPTY, data=True, databases=("app", "mysql"))
FOLDER = "/var/lib/docker/volumes/galera-data/_data"


def planned(seen: RestoreState, **params: Any) -> list[Change]:
    return Restore().plan(DesiredRestore(Params(**params), FOLDER), seen)


def source(backup, target="", replay_plan=None):
    return RestoreSource(Restic("/b", Secret("password", "unused-Password-1"), 1), backup, target, replay_plan)


def test_a_restore_plan_lists_all_the_data_that_it_replaces() -> None:
    directories = {"sw1": DATA, "sw2": replace(DATA, bootstrapped=True, replaced=2), "sw3": EMPTY}
    changes = planned(RestoreState(directories, source(snapshot(7)), ("galera_sw1", "galera_sw2", "galera_sw3")))
    assert [(change.host, change.action.value, change.word) for change in changes] == [
        ("sw2", "fetch", None),
        ("cluster", "remove-member", None), ("cluster", "remove-member", None), ("cluster", "remove-member", None),
        ("sw1", "replace-data", Word.RESTORE), ("sw2", "replace-data", Word.RESTORE),
        ("sw2", "put-in-place", None),
    ]  # fmt: skip
    assert changes[4].things == (FOLDER, "replaced-3", "app", "mysql")
    assert all(part in sentence(changes[4]) for part in (f"{FOLDER}/data", "app, mysql", f"{FOLDER}/replaced-3"))


def test_a_restore_into_empty_nodes_needs_no_confirmation() -> None:
    changes = planned(
        RestoreState(
            {"sw1": DataDirectory(free=1 << 40), "sw2": DataDirectory(free=1 << 40)},
            source(snapshot(7)),
            without_image=("sw1",),
        )
    )
    assert [change.action.value for change in changes] == ["images", "make-folder", "fetch", "put-in-place"]
    assert not any(change.word for change in changes)


def test_a_completed_restore_plans_no_changes() -> None:
    installed = replace(DATA, bootstrapped=True, restore_marker=snapshot(7).id)
    assert planned(RestoreState({"sw1": installed, "sw2": EMPTY}, source(snapshot(7)))) == []
    assert planned(RestoreState({"sw1": installed, "sw2": DATA}, source(snapshot(7)))), (
        "after an interruption, another node still has its data"
    )
    assert planned(RestoreState({"sw1": installed, "sw2": EMPTY}, source(snapshot(7)), ("galera_sw1",))), (
        "a member's service still exists"
    )
    assert planned(RestoreState({"sw1": installed, "sw2": EMPTY}, source(snapshot(8)))), "another snapshot is requested"


def test_restore_refuses_a_full_disk() -> None:
    small = replace(DATA, free=required_space(snapshot(7)) - 1, replaced=1)
    with raises(Code.RESTORE_NO_ROOM, "sw2", "replaced-1"):
        planned(RestoreState({"sw1": DATA, "sw2": small}, source(snapshot(7))))


def test_logs_are_replayed_before_any_member_is_stopped() -> None:
    base = snapshot(7, gtid="7-7-10")
    segment = Segment("f" * 64, NOW, "lab", "galera", "m", UUID, "7-7", (11, 20), NOW, 1 << 20)
    replay_plan = RestorePlan(base, "7-7", (ReplayRange(segment, 10, 15),))
    seen = RestoreState(
        {"sw1": replace(DATA, bootstrapped=True), "sw2": EMPTY}, source(base, "7-7-15", replay_plan), ("galera_sw1",)
    )
    changes = planned(seen, restore_to="7-7-15")
    assert [change.action.value for change in changes] == [
        "fetch",
        "replay",
        "remove-member",
        "replace-data",
        "put-in-place",
    ]
    assert sentence(changes[1]) == "binary logs replayed up to 7-7-15"
    installed = replace(DATA, bootstrapped=True, restore_marker=restore_marker(base, "7-7-15"))
    assert planned(replace(seen, directories={"sw1": installed}, services=()), restore_to="7-7-15") == []
    assert planned(
        replace(seen, directories={"sw1": installed}, services=(), source=source(base, "7-7-14", replay_plan))
    ), "the installed data has another target"
    assert planned(replace(seen, directories={"sw1": installed}, services=(), source=source(base))), (
        "a restore without replay is requested"
    )
    small = replace(DATA, bootstrapped=True, free=required_space(base) + (1 << 20))
    with raises(Code.RESTORE_NO_ROOM, "sw1"):
        planned(replace(seen, directories={"sw1": small}), restore_to="7-7-15")


def test_the_error_for_an_unrestorable_target_suggests_the_nearest_restorable_target() -> None:
    gap = Refusal(Obstacle.GAP, "2030-01-02 00:00:00 UTC, GTID 7-7-12", "7-7-13 to 7-7-20")
    with raises(Code.MOMENT_BEHIND_GAP, "7-7-13 to 7-7-20", f"--to '{gap.nearest}'"):
        raise unreachable_target_error(gap, parse_target("7-7-30"), "lab/galera", "/b")
    for why in set(Obstacle) - {Obstacle.GAP}:
        with raises(Code.MOMENT_OUTSIDE, why.value, gap.nearest):
            raise unreachable_target_error(replace(gap, obstacle=why), parse_target("7-7-30"), "lab/galera", "/b")


def test_the_plan_warns_if_the_restore_point_is_approximate() -> None:
    approximate = source(snapshot(7), "2030-01-02 03:04:05", RestorePlan(snapshot(7), "7-7", (), NOW))
    assert "WARNING" in sentence(planned(RestoreState({"sw1": DATA}, approximate))[1])


# -- restic itself -------------------------------------------------------------------------------------------------------


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Restic:
    require_programs("restic")
    monkeypatch.setenv("RESTIC_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("RESTIC_PASSWORD", "another one of the caller's own")
    return Restic(str(tmp_path / "repository"), Secret("backup-password", "a-Password-of-ours-1"), 120)


def contents_in(repository: Restic) -> Contents:
    """Return the contents of a repository that must exist."""
    found = repository.contents()
    assert found is not None
    return found


@pytest.mark.slow
def test_a_snapshot_is_complete_only_once_its_stream_and_completion_marker_are_saved(repository: Restic) -> None:
    assert repository.contents() is None
    repository.initialize()
    assert repository.contents() == Contents([], [])
    incomplete = snapshot(1, complete=False, position="", size=0, seconds=0.0, server="", token="t")
    with pytest.raises(ZeroDivisionError), repository.open_snapshot("lab", tags_of(incomplete), FILE) as intake:
        intake.write(STREAM)
        _ = 1 / 0
    assert contents_in(repository).snapshots == [] and not list(Path(repository.repository, "locks").iterdir())
    with repository.open_snapshot("lab", tags_of(incomplete), FILE) as intake:
        intake.write(STREAM)
        intake.commit(60)
    assert [each.complete for each in contents_in(repository).snapshots] == [False]
    repository.save("lab", tags_of(snapshot(1, token="t")), "complete.txt", lambda write: write(b"done"))
    (saved,) = contents_in(repository).snapshots
    assert saved.id.startswith(intake.id), "the snapshot was not rewritten"
    assert saved.complete and saved.position == f"{UUID}:1" and saved.owner == "lab/galera"
    assert b"".join(repository.stream(saved.id, FILE)) == STREAM
    assert repository.check() == ""
    repository.forget([saved.marker, saved.id])
    assert contents_in(repository).snapshots == []


@pytest.mark.slow
def test_segments_and_backups_share_a_repository(repository: Restic) -> None:
    repository.initialize()
    segment = Segment("", NOW, "lab", "galera", "m", UUID, "7-7", (11, 20), NOW, 9, 20)
    for tags, file in ((segment_tags(segment), "binlogs.tar"), (tags_of(snapshot(1)), FILE)):
        with repository.open_snapshot("lab", tags, file) as intake:
            intake.write(b"logs")
            intake.commit(60)
    (found,) = contents_in(repository).segments
    assert replace(found, id="", time=NOW) == segment
    assert b"".join(repository.stream(found.id, "binlogs.tar")) == b"logs"
    assert len(contents_in(repository).snapshots) == 1


KILLED = """
import os, sys
from swarmbook.components.backup.restic import Restic
from swarmbook.base.secrets import Secret

with Restic(sys.argv[1], Secret("x", "a-Password-of-ours-1"), 120).open_snapshot("lab", ["swarmbook-binlog"], "f") as intake:
    intake.write(bytes(8 << 20))
    print(intake._process.pid, flush=True)
    os.kill(os.getpid(), 9)
"""


@pytest.mark.slow
@pytest.mark.linux
def test_a_killed_run_leaves_no_truncated_snapshot(repository: Restic) -> None:
    repository.initialize()
    killed = subprocess.run([sys.executable, "-c", KILLED, repository.repository], capture_output=True, check=False)
    command = Path(f"/proc/{int(killed.stdout)}/cmdline")

    def gone() -> tuple[bool, str]:
        try:
            return not command.read_bytes(), ""
        except OSError:
            return True, ""

    wait_for("restic ends", gone, timeout_s=300)
    assert contents_in(repository).segments == []


@pytest.mark.slow
def test_restic_commands_are_retried_while_another_cluster_locks_the_repository(repository: Restic) -> None:
    repository.initialize()
    errors = [Code.REPOSITORY_FAILED, Code.REPOSITORY_LOCKED, Code.REPOSITORY_LOCKED]

    def work() -> str:
        if errors:
            raise WorldError("no", code=errors.pop())
        return "done"

    waiting = Restic(repository.repository, Secret("x", "a-Password-of-ours-1"), 120, lock_s=600)
    with raises(Code.REPOSITORY_FAILED):
        waiting.retry_while_locked(work)
    assert waiting.retry_while_locked(work) == "done"


@pytest.mark.long
def test_restic_failures_map_to_error_codes(repository: Restic, tmp_path: Path) -> None:
    repository.initialize()
    with raises(Code.REPOSITORY_PASSWORD):
        Restic(repository.repository, Secret("x", "not-That-Password-1"), 60).contents()
    with repository.open_snapshot("lab", tags_of(snapshot(1)), FILE) as intake:
        intake.write(random.Random(1).randbytes(3 << 20))
        intake.commit(60)
        with raises(Code.SNAPSHOT_DAMAGED):
            list(repository.stream("0" * 64, FILE))
    packs = sorted(
        (path for path in Path(repository.repository, "data").rglob("*") if path.is_file()), key=os.path.getsize
    )
    packs[-1].chmod(0o600)
    packs[-1].write_bytes(packs[-1].read_bytes()[:1000])
    with raises(Code.SNAPSHOT_DAMAGED):
        list(repository.stream(intake.id, FILE))
    assert repository.check(), "restic check must detect the damage too"
    config = Path(repository.repository, "config")
    config.chmod(0o600)
    config.write_bytes(b"no config" * 20)
    with raises(Code.REPOSITORY_FAILED):
        repository.contents()
    with raises(Code.REPOSITORY_NOT_THERE, "connection refused"):
        Restic("rest:http://127.0.0.1:9/", Secret("x", "not-That-Password-1"), 60).contents()


@pytest.mark.parametrize(
    ("stderr", "missing"),
    [
        ("Fatal: unable to open config file: stat /x/config: no such file or directory\nIs there a repository at the following location?\n/x", True),
        ("Fatal: unable to open config file: unexpected HTTP response (404): 404 Not Found\nIs there a repository", True),
        ("Fatal: unable to open config file: Stat: The specified key does not exist.", True),
        ("Fatal: repository does not exist: unable to open config file: stat /x/config: no such file", True),
        # IDs and durations may contain the digits 404.
        (f"Fatal: config or key {'404' * 21}a is damaged: ciphertext verification failed", False),
        ("Load(<config/0000000000>, 0, 0) returned error, retrying after 404.404ms: dial tcp: connection refused", False),
        ("Fatal: unable to open config file: Stat: dial tcp 10.4.0.4:404: connect: connection refused", False),
    ],
)  # fmt: skip
def test_an_unreadable_repository_is_not_mistaken_for_a_missing_one(
    repository: Restic, monkeypatch: pytest.MonkeyPatch, stderr: str, missing: bool
) -> None:
    monkeypatch.setattr(Restic, "_call", lambda *_: (1, "", stderr))
    if not missing:
        with pytest.raises(WorldError):
            repository.contents()
    else:
        assert repository.contents() is None


@pytest.mark.slow
def test_an_active_restic_lock_blocks_the_repository_check_but_a_stale_lock_does_not(
    repository: Restic, tmp_path: Path
) -> None:
    repository.initialize()
    (tmp_path / "password").write_text("a-Password-of-ours-1")
    arguments = [
        "restic",
        "-r",
        repository.repository,
        "--password-file",
        str(tmp_path / "password"),
        "backup",
        "--stdin",
    ]
    other = subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        while not list(Path(repository.repository, "locks").iterdir()):
            assert other.poll() is None
        with raises(Code.REPOSITORY_LOCKED):
            repository.check()
    finally:
        other.kill()
        other.communicate()
    assert list(Path(repository.repository, "locks").iterdir())
    assert repository.check() == "", "the lock of a killed process must be removed"


@pytest.mark.slow
def test_the_password_is_not_in_restics_arguments_or_environment(
    repository: Restic, monkeypatch: pytest.MonkeyPatch
) -> None:
    started: list[tuple[list[str], dict[str, str]]] = []
    popen = subprocess.Popen

    def recording_popen(arguments: list[str], **other: Any) -> Any:
        started.append((arguments, other.get("env") or {}))
        return popen(arguments, **other)

    monkeypatch.setattr(restic_module.subprocess, "Popen", recording_popen)
    repository.initialize()
    assert started
    for arguments, environment in started:
        assert not any("a-Password" in each for each in [*arguments, *environment.values()])
        assert "RESTIC_PASSWORD" not in environment


def test_an_early_exit_of_restic_raises_an_error_from_write(repository: Restic) -> None:
    with raises(Code.REPOSITORY_NOT_THERE), repository.open_snapshot("lab", tags_of(snapshot(1)), FILE) as intake:
        while True:
            intake.write(bytes(1 << 20))


def test_a_timeout_shows_why_restic_was_retrying(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """restic 0.14 gives up at once, so a script stands in for the later versions on the nodes."""
    script = tmp_path / "restic"
    script.write_text(
        "#!/bin/sh\necho 'Stat(<config/>) returned error, retrying: connection refused' >&2\nexec sleep 600\n"
    )
    script.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with raises(Code.REPOSITORY_FAILED, "connection refused"):
        Restic("rest:http://127.0.0.1:9/", Secret("x", "not-That-Password-1"), 3).contents()


def test_a_missing_restic_is_reported(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with raises(Code.RESTIC_NOT_HERE):
        Restic("/x", Secret("x", "not-That-Password-1"), 60).contents()


@pytest.mark.slow
def test_a_repository_that_stops_sending_data_times_out(repository):
    repository.initialize()
    with repository.open_snapshot("lab", tags_of(snapshot(1)), FILE) as intake:
        intake.write(random.Random(1).randbytes(3 << 20))
        intake.commit(60)
    pack = max(Path(repository.repository, "data").glob("*/*"), key=os.path.getsize)
    pack.unlink()
    os.mkfifo(pack)  # restic blocks when it opens this file
    with raises(Code.WAIT_TIMEOUT):
        list(repository.stream(intake.id, FILE, stall_s=3))
