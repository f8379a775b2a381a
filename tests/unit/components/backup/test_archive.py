"""The binary log archive: stream parsing, segment coverage, restore planning and retention."""

import io
import struct
import tarfile
import zlib
from compression import zstd
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any, cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base.codes import Code
from swarmbook.components.backup.archiver import ArchiveRun
from swarmbook.components.backup.archiving import SshLogSource
from swarmbook.components.backup.binlog import InvalidStream, Reader, Statement, StreamContents, empty_tar, index_file
from swarmbook.components.backup.finding import containing, find_statements
from swarmbook.components.backup.logs import BinlogPosition, Log, Member
from swarmbook.components.backup.relay_log import RelayLog, _require_continuity
from swarmbook.components.backup.replay import _check_backup_position
from swarmbook.components.backup.replay_events import adapt_for_replay
from swarmbook.components.backup.restic import Restic
from swarmbook.model.archive import (
    Segment,
    Span,
    index_text,
    last_seqno_of,
    missing_spans,
    read_segments,
    superseded_segments,
    tags_of,
)
from swarmbook.model.pitr import (
    Coverage,
    Obstacle,
    RecoveryTarget,
    Refusal,
    ReplayRange,
    RestorePlan,
    expired_by_policy,
    parse_target,
    plan_restore,
)
from swarmbook.model.snapshots import Snapshot
from swarmbook.params import Params
from swarmbook.ssh.channel import Output
from swarmbook.ssh.probe import Probe
from swarmbook.testing.errors import raises

NOW = datetime(2030, 1, 2, 3, 4, 5, tzinfo=UTC)
UUID, OTHER = "a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef", "b2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef"
FINGERPRINT = "0123456789abcdef"


# -- the stream ----------------------------------------------------------------------------------------------------------


def event(kind: int, body: bytes, when: int = 0, server: int = 7) -> bytes:
    head = struct.pack("<IBIIIH", when, kind, server, 19 + len(body) + 4, 0, 0)
    return head + body + struct.pack("<I", zlib.crc32(head + body))


def transaction(number: int, when: int = 0, domain: int = 7, server: int = 7) -> bytes:
    """Return the events of one transaction: its GTID and a row event."""
    return event(162, struct.pack("<QIB6x", number, domain, 0), when, server) + event(23, b"row" * number, when, server)


def log(*events: bytes) -> bytes:
    return b"\xfebin" + event(15, bytes(80) + b"\x01") + b"".join(events)


def tar_of(**logs: bytes) -> bytes:
    with io.BytesIO() as out:
        with tarfile.open(fileobj=out, mode="w") as tar:
            for name, content in logs.items():
                info = tarfile.TarInfo(name.replace("_", "."))
                info.size = len(content)
                tar.addfile(info, io.BytesIO(content))
        return out.getvalue()


def parse(stream: bytes, size: int = 1 << 20, **more: Any) -> StreamContents:
    reader = Reader("7-7", **more)
    for at in range(0, len(stream), size):
        reader.feed(stream[at : at + size])
    return reader.end()


STREAM = tar_of(
    binlog_000007=log(transaction(5, 100), transaction(6, 100), transaction(1, 101, domain=9)),
    binlog_000008=log(transaction(7, 103), transaction(10, 102), event(4, b"rotate")),
)


@given(st.integers(1, 3000))
def test_a_binlog_stream_is_parsed_in_chunks_of_any_size(size: int) -> None:
    contents = parse(STREAM, size)
    assert contents.files == ("binlog.000007", "binlog.000008") and contents.size == len(STREAM)
    assert contents.span == (5, 10) and contents.replicated_gtids == "", (
        "a member's local writes were not received as a standby"
    )
    assert contents.first_selected is not None and contents.first_selected[1].timestamp() == 100
    assert contents.first_excluded is None and contents.last_selected is not None and contents.last_selected[0] == 10


def test_the_binlog_reader_stops_at_the_target_time_or_sequence_number() -> None:
    def at(second: int, after: int = 0) -> tuple[Any, Any]:
        contents = parse(STREAM, after=after, before=datetime.fromtimestamp(second, UTC))
        return contents.last_selected and contents.last_selected[
            0
        ], contents.first_excluded and contents.first_excluded[0]

    assert at(99) == (None, 5) and at(101) == (6, 7) and at(104) == (10, None)
    assert at(103) == (6, 7), "everything after the first excluded transaction is excluded too"
    limited = parse(STREAM, through=6)
    assert limited.last_selected is not None and limited.last_selected[0] == 6
    assert limited.first_excluded is not None and limited.first_excluded[0] == 7
    assert at(100, after=6) == (None, 7), "transactions before the selected range do not count"


def kept_events(size: int, stream: bytes = STREAM, **selection: Any) -> bytes:
    reader = Reader("7-7", keeps_events=True, **selection)
    events = b""
    for offset in range(0, len(stream), size):
        reader.feed(stream[offset : offset + size])
        events += reader.take_events()
    reader.end()
    return events


#: The format description that begins every log.
FORMAT = log().removeprefix(b"\xfebin")


@given(st.integers(1, 3000))
def test_only_the_selected_transactions_are_kept_in_chunks_of_any_size(size: int) -> None:
    assert kept_events(size, after=5, through=7) == FORMAT + transaction(6, 100) + FORMAT + transaction(7, 103)


def test_the_empty_event_of_a_streaming_transaction_is_skipped() -> None:
    empty = struct.pack("<IBIIIH", 0, 28, 0, 19, 0, 0)
    stream = tar_of(binlog_000001=log(transaction(5), empty, transaction(6), empty))
    assert kept_events(7, stream) == FORMAT + transaction(5) + transaction(6)


@given(st.integers(1, 3000))
def test_the_events_of_other_domains_are_not_kept(size: int) -> None:
    local = transaction(80, domain=9) + query(b"local")
    gtid_list = event(163, struct.pack("<IIIQ", 1, 7, 7, 6))
    stream = tar_of(
        binlog_000001=log(local, transaction(5), query(b"own"), local, transaction(6)),
        binlog_000002=log(gtid_list, local, transaction(7), local),
    )
    expected = [FORMAT, transaction(5), query(b"own"), transaction(6), FORMAT, transaction(7)]
    assert kept_events(size, stream) == b"".join(expected)


def test_no_event_is_kept_after_the_first_transaction_that_started_at_the_target_time() -> None:
    events = kept_events(100, before=datetime.fromtimestamp(103, UTC))
    assert events == FORMAT + transaction(5, 100) + transaction(6, 100) + FORMAT


def test_a_reader_keeps_no_events_by_default() -> None:
    reader = Reader("7-7")
    reader.feed(STREAM)
    assert reader.take_events() == b""


def relay_log(*ranges: ReplayRange, used: int = 4) -> RelayLog:
    logs = {"first": tar_of(binlog_000001=log(transaction(5), transaction(6))), "second": STREAM}
    restic = cast("Restic", SimpleNamespace(stream=lambda name, *_: [logs[name]]))
    return RelayLog(restic, RestorePlan(base(4, token="t"), "7-7", ranges), used, stall_s=60)


def test_a_relay_log_holds_each_transaction_of_overlapping_segments_once() -> None:
    first = segment((5, 6), since=NOW, id="first")
    second = segment((5, 10), since=NOW, id="second")
    relay = relay_log(ReplayRange(first, 4, 6), ReplayRange(second, 6, 7))
    assert not relay.has_transactions
    expected = log(transaction(5), transaction(6), FORMAT, FORMAT, transaction(7, 103))
    assert b"".join(relay.chunks()) == expected[:4] + b"".join(adapt_for_replay([expected[4:]]))
    assert relay.has_transactions and relay.end.gtid == "7-7-7"


def test_a_relay_log_refuses_a_transaction_that_the_backup_already_contains() -> None:
    with raises(Code.SNAPSHOT_DAMAGED):
        list(relay_log(ReplayRange(segment((5, 6), id="first"), 4, 6), used=5).chunks())


def test_a_binlog_stream_truncated_at_any_byte_is_rejected() -> None:
    data = tar_of(binlog_000007=log(transaction(5), transaction(6)))
    complete_length = 512 + -(-len(log(transaction(5), transaction(6))) // 512) * 512
    for length in range(complete_length):
        with pytest.raises(InvalidStream):
            parse(data[:length])
    assert parse(tar_of()).span is None


def test_a_flipped_bit_in_any_event_is_detected() -> None:
    data = bytearray(tar_of(binlog_000007=log(transaction(5), transaction(6))))
    start = 512 + len(log())
    for at in range(start, start + len(transaction(5) + transaction(6))):
        data[at] ^= 4
        with pytest.raises(InvalidStream):
            parse(bytes(data))
        data[at] ^= 4


@pytest.mark.parametrize(
    "stream",
    [
        b"x" * 2048, tar_of(binlog_000007=b"no log"), tar_of(binlog_000007=b"\xfebin" + event(164, b"key")), tar_of(passwd=log()),
        tar_of(binlog_000007=log(transaction(5), transaction(5))), tar_of(binlog_000007=log(transaction(5), transaction(6, server=8))),
        tar_of(binlog_000007=log() + b"\0" * 19), STREAM + b"x" * 512,
    ],
)  # fmt: skip
def test_a_malformed_binlog_stream_is_rejected(stream: bytes) -> None:
    with pytest.raises(InvalidStream):
        parse(stream)


def test_the_commit_index_precedes_the_logs_in_a_segment() -> None:
    for logs in (STREAM, empty_tar()):
        assert parse(index_file(b"1 2 3\n") + logs, 100).index == b"1 2 3\n"
    with pytest.raises(InvalidStream):
        parse(index_file(b"1 2 3\n"))


def test_the_binlog_reader_reports_gtids_replicated_from_another_cluster() -> None:
    stream = tar_of(binlog_000007=log(transaction(5), transaction(80, domain=9, server=9), transaction(6)))
    assert parse(stream, through=5).replicated_gtids == "" and parse(stream, through=6).replicated_gtids == "9-9-80"
    listed = event(163, struct.pack("<IIIQIIQ", 2, 7, 7, 5, 9, 9, 80))
    assert parse(tar_of(binlog_000009=log(listed, transaction(6)))).replicated_gtids == "9-9-80", (
        "from a log that was not archived"
    )


def query(text: bytes, kind: int = 2, when: int = 0) -> bytes:
    return event(kind, struct.pack("<IIBHH", 1, 0, 3, 0, 2) + b"\0\0app\0" + text, when)


def test_sql_statements_are_read_from_every_kind_of_binlog_event() -> None:
    compressed = query(b"\x81\x0c" + zlib.compress(b"DROP TABLE b"), 165)
    events = (
        transaction(5),
        query(b"DROP TABLE a"),
        transaction(6),
        compressed,
        transaction(7),
        event(160, b"DELETE FROM c"),
    )
    statements: list[Statement] = []
    parse(
        tar_of(binlog_000007=log(*events, transaction(1, domain=9), query(b"local"))), 7, on_statement=statements.append
    )
    assert [(one.number, one.text) for one in statements] == [
        (5, "DROP TABLE a"),
        (6, "DROP TABLE b"),
        (7, "DELETE FROM c"),
    ]


def test_find_statements_lists_each_match_once_with_a_restore_target_just_before_it() -> None:
    drop, user = query(b"DROP  TABLE `orders`"), query(b"CREATE USER a IDENTIFIED BY 'hunter2'")
    logs = {
        "a": log(transaction(5), drop, transaction(6), user),
        "b": log(transaction(6), user, transaction(9), query(b"DROP TABLE orders", when=100)),
    }
    restic = cast("Restic", SimpleNamespace(stream=lambda name, *_: [tar_of(binlog_000001=logs[name])]))
    segments = [segment((5, 6), id="a"), segment((6, 9), until=9, id="b")]

    def find(text: str, most: int = 9, since: datetime | None = None) -> list[tuple[str, str]]:
        return [
            (one.before, one.statement)
            for one in find_statements(dict.fromkeys(segments, restic), containing(text), most, since)
        ]

    assert [before for before, _ in find("drop table orders")] == ["7-7-8@a2b41c1f", "7-7-4@a2b41c1f"]
    assert find("orders", 1) == find("orders", since=datetime.fromtimestamp(50, UTC)) == find("orders")[:1]
    assert find("create user") == [("7-7-5@a2b41c1f", "CREATE USER a IDENTIFIED ...")]
    assert find("truncate") == []


# -- segments ------------------------------------------------------------------------------------------------------------


def at(second: float) -> datetime:
    return NOW + timedelta(seconds=second)


def segment(span: Span | None, until: float = 0, **other: Any) -> Segment:
    """A segment without an index, as version 0.1.0 wrote them."""
    last = span[1] if span else 0
    return replace(
        Segment(f"{last:064x}", at(until), "lab", "galera", "m", UUID, "7-7", span, at(until), 9, last), **other
    )


def base(number: int, at: float = 0, **other: Any) -> Snapshot:
    return replace(
        Snapshot(f"{int(at):064x}", NOW + timedelta(seconds=at), "lab", "galera", "m", f"{UUID}:{number + 3}", f"0-1-1,7-7-{number}", "11.8", 9, 0.0, True),
        **other,
    )  # fmt: skip


def used_number(position):
    host = SimpleNamespace(ask=lambda *_, **__: position)
    return _check_backup_position(Params(), host, RestorePlan(base(9), "7-7", ()), "image", "name", "/folder")


@pytest.mark.parametrize(("end", "used"), [("12,7-7-9", 9), ("12,7-7-11", 11), ("10,7-7-7", 9)])
def test_a_backup_continues_after_its_tags_or_after_the_numbers_that_it_has_used(end, used):
    assert used_number(f"{UUID}:{end}") == used


@pytest.mark.parametrize("position", ["", f"{UUID}:13,7-7-10", f"{UUID}:12,7-7-8", f"{UUID[::-1]}:12,7-7-9"])
def test_a_backup_that_contradicts_its_tags_is_refused(position):
    with raises(Code.SNAPSHOT_DAMAGED, "but its tags specify"):
        used_number(position)


def test_a_segment_round_trips_through_its_tags() -> None:
    segments = [
        segment((1, 12), until=1, chain=2, fingerprint=FINGERPRINT),
        segment(None, 2, since=NOW, position=12, replicated_gtids="8-8-1,9-9-2", merged=True),
    ]
    rows = [{"id": one.id, "time": one.time.isoformat(), "tags": tags_of(one)} for one in segments]
    assert read_segments([*rows, {"id": "f" * 64, "time": "x", "tags": ["swarmbook"]}, {"id": "0"}]) == segments
    assert not any("," in tag or len(tag) > 1000 for one in segments for tag in tags_of(one))


@pytest.mark.parametrize(("first", "merges"), [("galera-sw3", True), ("galera-sw1", False)])
def test_a_scheduler_merges_only_its_own_segments(first: str, merges: bool) -> None:
    template = Segment("", NOW, "lab", "galera", "galera-sw3", UUID, "7-7", (11, 11), NOW, since=NOW, scheduled=True)
    segments = (replace(template, member=first), *[template] * 59)
    node, saved = Node("sw3", 10, [11]), []

    def save(_: str, tags: list[str], __: str, produce: Any) -> Any:
        saved.append(tags)
        return produce(lambda _: None)

    members = {"sw3": node.member}
    source = SshLogSource(cast("Any", SimpleNamespace(params=Params(), fleet={"sw3": node})), members)
    coverages = [Coverage(base(10), 10, "7-7", segments)]
    ArchiveRun(source, cast("Any", SimpleNamespace(save=save)), template, members, coverages, node.member.log).merge(
        all_members=False
    )
    assert [{"merged=1", "numbers=11-11"} <= set(tags) for tags in saved] == [True] * merges


def test_unlogged_sequence_numbers_are_not_a_gap_in_an_archive_from_release_0_1_0() -> None:
    tags = ["swarmbook-binlog", "source=7-7", "numbers=11-12+14-15", "until=5"]
    (parsed,) = read_segments([{"id": "f" * 64, "time": "2030-01-01T00:00:00Z", "tags": tags}])
    assert (parsed.span, parsed.position, parsed.since) == ((11, 15), 15, None)


@pytest.mark.parametrize("tag", ["numbers=5", "numbers=5-4", "until=today", "bytes=many", "source=x"])
def test_invalid_segment_tags_are_rejected(tag: str) -> None:
    with pytest.raises(ValueError):
        read_segments([{"id": "f" * 64, "time": "2030-01-01T00:00:00Z", "tags": ["swarmbook-binlog", tag]}])
    with pytest.raises(ValueError):
        read_segments({})


SPANS = st.lists(st.tuples(st.integers(1, 40), st.integers(0, 8)).map(lambda each: (each[0], sum(each))), max_size=8)


@given(SPANS, st.integers(0, 50), st.integers(0, 50))
def test_archive_gaps_are_exactly_the_sequence_numbers_that_no_segment_covers(
    spans: list[Span], after: int, through: int
) -> None:
    archived = {number for first, last in spans for number in range(first, last + 1)}
    missing = [
        number
        for first, last in missing_spans(map(segment, spans), after, through)
        for number in range(first, last + 1)
    ]
    assert missing == sorted(set(range(after + 1, through + 1)) - archived)


def test_a_merged_segment_supersedes_only_the_segments_that_it_covers() -> None:
    small = [segment((1, 2), 5, since=at(0)), segment((3, 4), 10, since=at(0)), segment(None, 20, since=at(10))]
    others = [
        segment((5, 6), 21),
        segment((5, 6), 22, since=at(-9)),
        segment((5, 6), 23, since=NOW, cluster_uuid=OTHER),
    ]
    merged, later = segment((3, 9), 30, since=at(0), merged=True), segment((9, 9), 40, since=at(20))
    assert superseded_segments([*small, *others, merged, later]) == small[1:]


def test_a_backups_sequence_number_comes_from_the_matching_gtid_domain() -> None:
    assert last_seqno_of(base(8), "7-7") == 8 and last_seqno_of(base(8), "7-1") == 8
    assert last_seqno_of(base(8, gtid=""), "7-7") is None and last_seqno_of(base(8, gtid="17-7-5"), "7-7") is None


# -- recovery targets ----------------------------------------------------------------------------------------------------


def test_a_recovery_target_is_parsed_as_a_time_or_a_gtid() -> None:
    assert parse_target("2030-01-02T03:04:05Z") == RecoveryTarget(NOW) == parse_target("2030-01-02 03:04:05")
    assert parse_target("7-7-812") == RecoveryTarget(source="7-7", number=812)
    assert parse_target("7-7-812").slug == "7-7-812" and RecoveryTarget(NOW).slug == "2030-01-02T03:04:05"
    for invalid in ("", "today", "7-7", "2030-13-02 03:04:05", "2030-01-02 03:04:65", "7-7-8 7-7-9", "2030-01-02", "2030-01-02 03:04+25", "0001-01-01 00:00+01"):  # fmt: skip
        with pytest.raises(ValueError):
            parse_target(invalid)


@pytest.mark.parametrize(
    "text",
    [
        "2030-01-02 03:04:05 UTC", "2030-01-02T04:04:05+01:00", "2030-01-01T21:34:05-0530", "2030-01-02 05:04:05 +02",
        "2030-01-02T03:04:05.999Z", "2030-01-02T03:04:05,123456789+00:00", "20300102T030405Z",
    ],
)  # fmt: skip
def test_a_target_time_accepts_common_formats(text: str) -> None:
    assert parse_target(Params(restore_to=text).restore_to) == RecoveryTarget(NOW)


def test_a_restore_target_may_omit_the_seconds_or_have_a_gtid_prefix() -> None:
    assert parse_target("2030-01-02 03:04") == RecoveryTarget(at(-5))
    assert parse_target("GTID 7-7-8") == parse_target("2030-01-02 03:04:05 UTC, GTID 7-7-8") == gtid(8)
    assert str(parse_target("7-7-8@a2b41c1f")) == "7-7-8@a2b41c1f"


def plan_to(
    target: RecoveryTarget | float,
    snapshots: list[Snapshot],
    segments: list[Segment],
    owner: str = "lab/galera",
    index: dict[int, Span] | None = None,
) -> RestorePlan | Refusal:
    """Plan a restore. If it is refused, check that the suggested alternative can be restored as printed."""
    zero = int(NOW.timestamp())
    text = index_text({number: (zero + first, zero + last) for number, (first, last) in (index or {}).items()})
    plan = plan_restore(
        target if isinstance(target, RecoveryTarget) else RecoveryTarget(at(target)),
        snapshots,
        segments,
        owner,
        lambda _: text,
    )
    if isinstance(plan, Refusal) and plan.nearest:
        nearest = parse_target(Params(restore_to=plan.nearest).restore_to)
        assert isinstance(plan_restore(nearest, snapshots, segments, owner, lambda _: text), RestorePlan)
    return plan


def gtid(number: int, source: str = "7-7") -> RecoveryTarget:
    return RecoveryTarget(source=source, number=number)


def parts(plan: RestorePlan | Refusal) -> list[tuple[int, int]]:
    assert isinstance(plan, RestorePlan), plan
    return [(part.after, part.through) for part in plan.ranges]


def obstacle(plan: RestorePlan | Refusal) -> Obstacle:
    assert isinstance(plan, Refusal), plan
    return plan.obstacle


BASES = [base(10), base(30, 100)]
SEGMENTS = [
    segment((8, 12), until=20),
    segment((13, 20), until=60),
    segment((21, 33), until=120),
    segment((34, 40), until=180),
]


def test_a_restore_uses_the_last_backup_before_the_target_and_the_later_segments() -> None:
    assert parts(plan_to(50, BASES, SEGMENTS)) == [(10, 12), (12, 20)]
    assert parts(plan_to(90, BASES, SEGMENTS)) == [(10, 12), (12, 20), (20, 33)], (
        "the timestamps inside the last segment decide where to stop"
    )
    assert parts(plan_to(150, BASES, SEGMENTS)) == [(30, 33), (33, 40)]
    assert cast("RestorePlan", plan_to(150, BASES, SEGMENTS)).before == at(150), (
        "without an index, the cut is approximate"
    )
    assert parts(plan_to(gtid(37), BASES, SEGMENTS)) == [(30, 33), (33, 37)]
    assert parts(plan_to(gtid(30), BASES, SEGMENTS)) == [], "the backup needs no replay"
    assert parts(plan_to(gtid(29), BASES, SEGMENTS)) == [(10, 12), (12, 20), (20, 29)]


def test_a_target_outside_the_archive_is_refused_with_its_reason() -> None:
    early = plan_to(-1, BASES, SEGMENTS)
    assert obstacle(early) is Obstacle.NO_BACKUP and isinstance(early, Refusal) and "03:04:05 UTC" in early.nearest
    late = plan_to(181, BASES, SEGMENTS)
    assert obstacle(late) is Obstacle.AFTER_THE_END and isinstance(late, Refusal)
    assert late.nearest == "2030-01-02 03:07:05 UTC, GTID 7-7-40@a2b41c1f"
    assert obstacle(plan_to(gtid(41), BASES, SEGMENTS)) is Obstacle.AFTER_THE_END
    assert obstacle(plan_to(gtid(9), BASES, SEGMENTS)) is Obstacle.NO_BACKUP
    assert obstacle(plan_to(gtid(37, "8-8"), BASES, SEGMENTS)) is Obstacle.UNKNOWN
    assert obstacle(plan_to(50, [base(10, gtid="")], SEGMENTS)) is Obstacle.NO_GTID
    assert obstacle(plan_to(50, BASES, SEGMENTS, "other/galera")) is Obstacle.NO_BACKUP
    assert obstacle(plan_to(50, [base(10, complete=False)], SEGMENTS)) is Obstacle.NO_BACKUP


def test_a_restore_target_after_a_gap_in_the_archive_is_refused() -> None:
    with_gap = [SEGMENTS[0], SEGMENTS[2], SEGMENTS[3]]
    for target in (50.0, gtid(15), gtid(25)):
        refused = plan_to(target, BASES, with_gap)
        assert obstacle(refused) is Obstacle.GAP and isinstance(refused, Refusal)
        assert refused.gap == "7-7-13 to 7-7-20" and refused.nearest.startswith("2030-01-02 03:04:25 UTC, GTID 7-7-12")
    assert parts(plan_to(gtid(12), BASES, with_gap)) == [(10, 12)]
    assert parts(plan_to(150, BASES, with_gap)) == [(30, 33), (33, 40)], "a later backup covers the gap"
    assert parts(plan_to(50, BASES, [*with_gap, segment((11, 22), until=60)])) == [(10, 22)], (
        "another member supplied the missing logs"
    )


def test_a_sequence_number_reused_after_a_restore_selects_the_newer_history() -> None:
    """Sequence number 12 occurs twice: in the history before the restore, and in the one after it."""
    restored = base(11, 200, position=f"{OTHER}:1")
    later = segment((12, 14), until=260, cluster_uuid=OTHER)
    assert parts(plan_to(gtid(13), [*BASES, restored], [*SEGMENTS, later])) == [(11, 13)]
    plan = plan_to(gtid(13), [*BASES, restored], [*SEGMENTS, later])
    assert isinstance(plan, RestorePlan) and plan.base is restored
    assert parts(plan_to(50, [*BASES, restored], [*SEGMENTS, later])) == [(10, 12), (12, 20)], (
        "a time belongs to exactly one history"
    )
    refused = plan_to(190, [*BASES, restored], [*SEGMENTS, later])
    assert obstacle(refused) is Obstacle.AFTER_THE_END, "the time falls between the two histories"
    ambiguous = plan_to(gtid(20), [*BASES, restored], [*SEGMENTS, later])
    assert ambiguous == Refusal(Obstacle.AMBIGUOUS, "7-7-20@a2b41c1f"), (
        "the new history may have a 20 that is not archived yet"
    )


INDEX = {10: (-30, 4), 12: (5, 30), 20: (40, 50), 25: (51, 120)}
INDEXED = [
    segment((11, 20), 50, since=at(-30)),
    segment((21, 25), 60, since=at(0)),
    segment(None, 120, since=at(0), position=25),
]


def test_the_commit_index_converts_a_time_to_a_gtid() -> None:
    def planned(second: int) -> RestorePlan | Refusal:
        return plan_to(second, [base(10)], INDEXED, index=INDEX)

    assert parts(planned(4)) == parts(planned(-20)) == []
    assert parts(planned(5)) == [(10, 12)] and cast("RestorePlan", planned(5)).before is None
    assert parts(planned(120)) == [(10, 20), (20, 25)], "an idle cluster's archive still advances"
    assert planned(35) == Refusal(Obstacle.UNRECORDED, "2030-01-02 03:04:35 UTC")
    assert obstacle(planned(121)) is Obstacle.AFTER_THE_END


@pytest.mark.parametrize(("skew", "refused"), [(0, False), (1, False), (5, True), (-5, True), (20, True)])
def test_a_target_time_is_refused_if_one_members_clock_is_wrong(skew, refused):
    """One commit per second, recorded by a member with a correct clock and by one whose clock is off."""
    index = {number: (number + min(skew, 0), number + max(skew, 0)) for number in range(10, 26)}
    plan = plan_to(18, [base(10)], INDEXED, index=index)
    assert plan == Refusal(Obstacle.CLOCKS) if refused else parts(plan) == [(10, 18 - skew)]


def test_a_target_time_that_no_commit_index_covers_is_refused() -> None:
    segments = [segment((11, 12), 30, since=at(0)), segment((13, 20), 50, since=at(40))]
    assert obstacle(plan_to(35, [base(10)], segments, index=INDEX)) is Obstacle.UNRECORDED


def test_a_restore_across_a_standby_period_is_refused_until_the_next_backup() -> None:
    segments = [segment((11, 12), 30, since=at(0)), segment((13, 25), 120, since=at(31), replicated_gtids="9-9-80")]
    bases = [base(10), base(25, 100, replicated_gtids="9-9-80")]
    assert parts(plan_to(20, bases, segments, index=INDEX)) == [(10, 12)]
    assert obstacle(plan_to(60, bases, segments, index=INDEX)) is Obstacle.STANDBY
    assert parts(plan_to(110, bases, segments, index=INDEX)) == []
    part, logs = ReplayRange(segments[1], 12, 25), StreamContents(0, (), replicated_gtids="9-9-80")
    _require_continuity(RestorePlan(bases[1], "7-7", ()), part, logs, None)
    with raises(Code.MOMENT_BEHIND_GAP, "standby", "9-9-80"):
        _require_continuity(RestorePlan(bases[0], "7-7", ()), part, logs, None)


def test_a_restore_never_mixes_two_histories_in_an_archive_from_release_0_1_0() -> None:
    abandoned, real = segment((11, 33), 50), segment((24, 54), 500)
    assert obstacle(plan_to(gtid(30), [base(10), base(26, 200)], [abandoned])) is Obstacle.AFTER_THE_END
    plan = plan_to(gtid(30), [base(10), base(26, 200)], [abandoned, real])
    assert isinstance(plan, RestorePlan) and [part.segment for part in plan.ranges] == [real]
    logs = parse(tar_of(binlog_000002=log(transaction(33, 400), transaction(34, 401))), after=33)
    _require_continuity(plan, ReplayRange(real, 33, 54), logs, logs.preceding_start)
    with raises(Code.MOMENT_BEHIND_GAP, "GTID 7-7-33"):
        _require_continuity(plan, ReplayRange(real, 33, 54), logs, datetime.fromtimestamp(40, UTC))


DAY = 86400


def test_retention_keeps_the_backup_that_the_archive_starts_from() -> None:
    bases, segments = (
        [base(10), base(12, 60), base(12, 120), base(12, 180)],
        [segment((11, 12), 70), segment(None, 190)],
    )
    assert expired_by_policy(bases, segments, "lab/galera", "2 last", at(-DAY)) == ([bases[1]], [])
    assert expired_by_policy(bases, [], "lab/galera", "2 last", at(-DAY)) == (bases[:2], []), "without an archive"
    assert expired_by_policy(bases, segments, "other/galera", "1 last", at(DAY)) == ([], [])


def test_retention_keeps_the_archive_period_restorable_without_accumulating_snapshots() -> None:
    bases: list[Snapshot] = []
    segments: list[Segment] = []
    for hour in range(1, 24 * 12):
        segments.append(segment((hour, hour), hour * 3600))
        if hour % 5 == 0:
            bases.append(base(hour, hour * 3600 + 1))
            old_bases, old_segments = expired_by_policy(
                bases, segments, "lab/galera", "1 last", at(hour * 3600 - 3 * DAY)
            )
            bases, segments = [b for b in bases if b not in old_bases], [p for p in segments if p not in old_segments]
            assert len(bases) <= 6 and len(segments) <= 24 * 5
            assert all(
                isinstance(plan_to(gtid(n), bases, segments), RestorePlan)
                for n in (max(hour - 72, 5), max(hour - 30, 5), hour)
            )


@given(
    st.lists(st.tuples(st.integers(1, 60), st.integers(0, 12)), max_size=12),
    st.lists(st.integers(0, 60), min_size=1, max_size=4, unique=True),
    st.one_of(st.integers(0, 75), st.integers(0, 75).map(float)),
)
def test_restore_plans_have_no_gaps_and_no_restorable_target_is_refused(
    spans: list[tuple[int, int]], numbers: list[int], target: int | float
) -> None:
    """Transaction N commits at second N.

    A segment whose last transaction is N closes at second N. A backup at transaction N ends at second N + 0.5.
    """
    segments = [segment((first, first + more), until=first + more, time=at(99)) for first, more in spans]
    snapshots = [base(number, number + 0.5) for number in sorted(numbers)]
    archived = {number for first, more in spans for number in range(first, first + more + 1)}
    plan = plan_to(gtid(target) if isinstance(target, int) else target, snapshots, segments)
    if isinstance(plan, RestorePlan):
        reached = start = last_seqno_of(plan.base, "7-7") or 0
        for part in plan.ranges:
            assert part.after == reached and part.through > reached
            assert part.segment.span and part.segment.span[0] <= reached + 1 and part.through <= part.segment.span[1]
            reached = part.through
        if isinstance(target, int):
            assert reached == target and start == max(each for each in numbers if each <= target)
        else:
            assert plan.base.completed_at <= NOW + timedelta(seconds=target)
            assert (
                not plan.ranges
                or reached >= target
                or any(one.until >= NOW + timedelta(seconds=target) for one in segments)
            )
        return
    # A refusal means that no backup reaches the target without a gap.
    if isinstance(target, int):
        assert not any(each <= target and set(range(each + 1, target + 1)) <= archived for each in numbers)
    else:
        before = [each for each in numbers if each + 0.5 <= target]
        ends = [first + more for first, more in spans if first + more >= target]
        assert not before or not any(set(range(max(before) + 1, end + 1)) <= archived for end in ends)
    if plan.obstacle is Obstacle.GAP:
        first, last = (int(each.rpartition("-")[2]) for each in (plan.gap.split(" to ") * 2)[:2])
        assert not archived & set(range(first, last + 1)) and last + 1 in archived


# -- archive runs --------------------------------------------------------------------------------------------------------


class Node:
    """A fake member with one closed log that holds the given sequence numbers, and an empty current log."""

    def __init__(self, name: str, before: int, numbers: list[int], **state: int) -> None:
        self.name, self.stream = name, tar_of(binlog_000001=log(*map(transaction, numbers)))
        self.logs = Log("binlog.000001", before), Log("binlog.000002", numbers[-1])
        self.member = Member("c", BinlogPosition(True, UUID, "7-7", numbers[-1], "/logs", oldest=before, **state))

    def ask(self, probe: Probe[Any]) -> tuple[Log, ...] | str:
        return FINGERPRINT if "as fingerprint" in probe.script else self.logs

    def run(self, script: str, *, flow: Any, **_: object) -> Output:
        flow.sink(zstd.compress(self.stream if "tar --create" in script else b""))
        return Output(0, "", "")


def archive_run(*nodes: Node) -> tuple[list[tuple[str, Span | None]], list[Span]]:
    """Archive the transactions after a backup at sequence number 10. Return the new segments and the remaining gaps."""
    rows: list[dict[str, Any]] = []

    def save(_: str, tags: list[str], __: str, produce: Any) -> Any:
        result = produce(lambda _: None)
        rows.append({"id": f"{len(rows):064x}", "time": NOW.isoformat(), "tags": tags})
        return result

    book = SimpleNamespace(params=Params(), fleet={n.name: n for n in nodes})
    members, coverages = {node.name: node.member for node in nodes}, [Coverage(base(10), 10, "7-7", ())]
    source, template = SshLogSource(cast("Any", book), members), Segment("", NOW, "lab", "galera")
    run = ArchiveRun(source, cast("Any", SimpleNamespace(save=save)), template, members, coverages, nodes[0].member.log)
    run.store(run.gaps(), 0)
    segments = read_segments(rows)
    assert all(one.chain == 1 and one.fingerprint == (FINGERPRINT if one.span else "") for one in segments)
    return [(one.member, one.span) for one in segments], run.gaps()


def test_sequence_numbers_without_log_events_are_not_a_gap() -> None:
    assert archive_run(Node("sw3", 10, [12, 15])) == ([("galera-sw3", (11, 15))], [])


@pytest.mark.parametrize("before", [13, 0])
def test_logs_missing_on_a_replaced_member_are_archived_from_another_member(before: int) -> None:
    replaced = Node("sw3", before, [14, 15])
    assert archive_run(replaced) == ([("galera-sw3", (14, 15))], [(11, 13)])
    both = [("galera-sw3", (14, 15)), ("galera-sw1", (11, 15))]
    assert archive_run(replaced, Node("sw1", 9, [10, 11, 13, 14, 15])) == (both, [])


def test_a_damaged_log_is_an_error_only_if_no_member_has_a_copy() -> None:
    damaged = Node("sw3", 10, [11])
    damaged.stream = damaged.stream[:600]
    assert archive_run(damaged, Node("sw1", 10, [11])) == ([("galera-sw1", (11, 11))], [])
    with raises(Code.BACKUP_FAILED, "sw3"):
        archive_run(damaged)


def test_a_period_without_binary_logging_remains_a_gap_in_the_archive() -> None:
    assert archive_run(Node("sw3", 10, [40], unlogged=int(at(60).timestamp()))) == ([("", None)], [(11, 40)])
