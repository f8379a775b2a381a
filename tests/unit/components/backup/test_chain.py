"""Chains of the archive: rollbacks, wrong dates, and the end of the archive."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from swarmbook.base.errors import UsageError
from swarmbook.cli import kit
from swarmbook.components.backup.chain import Chain, Head, choose_chain, find_chain, head_of
from swarmbook.components.backup.logs import BinlogPosition, Log, Member, fingerprint_probe
from swarmbook.components.backup.metrics import BackupMetric, archive_metrics
from swarmbook.components.backup.restic import Contents
from swarmbook.model.archive import Segment
from swarmbook.model.pitr import (
    Obstacle,
    RecoveryTarget,
    Refusal,
    coverage_of,
    end_of_archive,
    parse_target,
    plan_restore,
)
from swarmbook.model.snapshots import Snapshot, history_id
from swarmbook.params import Params

START = datetime(2020, 1, 1, tzinfo=UTC)
UUID = "a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef"
OWNER = "lab/galera"


def at(hour):
    return START + timedelta(hours=hour)


def backup(number, *, hour, chain=1, **fields):
    name = f"backup-{chain}-{number}"
    snapshot = Snapshot(name, at(hour), "lab", "galera", position=f"{UUID}:{number}", gtid=f"7-7-{number}")
    return replace(snapshot, **{"complete": True, "token": name, "source": "7-7", "chain": chain, **fields})


def segment(first, last, *, hour, chain=1, **fields):
    stored = Segment(f"segment-{chain}-{last}", at(hour), "lab", "galera", cluster_uuid=UUID, source="7-7", chain=chain)
    return replace(stored, **{"span": (first, last), "position": last, "until": at(hour), **fields})


def position(number, **fields):
    return BinlogPosition(True, UUID, "7-7", number, **fields)


def plan(target, backups, segments):
    return plan_restore(parse_target(target), backups, segments, OWNER, index_of=lambda _: b"")


def replayed(restore_plan):
    return [part.segment for part in restore_plan.ranges]


# -- the head ------------------------------------------------------------------------------------------------------------


def test_an_empty_repository_starts_the_first_chain():
    head = head_of(Contents(), OWNER, position(5))
    assert head == Head(chain=1, last=0, last_with_fingerprint=0, fingerprint="")
    assert choose_chain(head, position(5), "") == Chain(UUID, 1)


def test_the_head_is_the_highest_transaction_whatever_its_date():
    segments = [segment(21, 30, hour=1, fingerprint="c"), segment(11, 20, hour=24, fingerprint="b")]
    contents = Contents([backup(10, hour=23, fingerprint="a")], segments)
    assert head_of(contents, OWNER, position(30)) == Head(chain=1, last=30, last_with_fingerprint=30, fingerprint="c")


def test_the_head_falls_back_to_the_last_entry_with_a_fingerprint():
    contents = Contents([backup(10, hour=0, fingerprint="a")], [segment(11, 20, hour=1)])
    assert head_of(contents, OWNER, position(20)) == Head(chain=1, last=20, last_with_fingerprint=10, fingerprint="a")


def test_the_head_ignores_other_clusters_other_histories_and_incomplete_backups():
    backups = [
        backup(10, hour=0),
        backup(90, hour=1, complete=False),
        backup(91, hour=1, cluster="other"),
        backup(92, hour=1, chain=5, position="other:92"),
    ]
    segments = [
        segment(11, 93, hour=1, cluster="other"),
        segment(11, 94, hour=1, cluster_uuid="other"),
        segment(11, 95, hour=1, source="8-8"),
        segment(11, 96, hour=1, span=None),
    ]
    assert head_of(Contents(backups, segments), OWNER, position(10)) == Head(1, 10, 0, "")


def test_the_head_takes_no_number_or_fingerprint_from_an_earlier_chain():
    backups = [backup(10, hour=0), backup(15, hour=2, chain=2)]
    contents = Contents(backups, [segment(11, 30, hour=1, fingerprint="discarded")])
    assert head_of(contents, OWNER, position(15)) == Head(chain=2, last=15, last_with_fingerprint=0, fingerprint="")


# -- rollbacks -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("log", "fingerprint", "chain", "is_proven"),
    [
        pytest.param(position(30), "archived", 1, True, id="idle"),
        pytest.param(position(60), "archived", 1, True, id="more commits"),
        pytest.param(position(60), "", 1, False, id="logs purged"),
        pytest.param(position(28, used=30), "", 1, False, id="numbers without log events"),
        pytest.param(position(29), "", 2, False, id="rollback with fewer commits"),
        pytest.param(position(30), "other", 2, False, id="rollback with as many commits"),
        pytest.param(position(60), "other", 2, False, id="rollback with more commits"),
    ],
)
def test_a_rollback_starts_a_new_chain(log, fingerprint, chain, is_proven):
    chosen = choose_chain(Head(chain=1, last=30, last_with_fingerprint=30, fingerprint="archived"), log, fingerprint)
    assert (chosen.number, chosen.is_proven) == (chain, is_proven)
    assert bool(chosen.rollback) == (chain == 2)


def test_entries_of_earlier_releases_belong_to_the_first_chain_and_prove_nothing():
    contents = Contents([backup(10, hour=0, chain=0)], [segment(11, 30, hour=1, chain=0)])
    head = head_of(contents, OWNER, position(60))
    continued = choose_chain(head, position(60), "")
    assert continued == Chain(UUID, 1, is_proven=False)
    assert continued.history == contents.snapshots[0].history == contents.segments[0].history == UUID
    assert choose_chain(head, position(29), "").number == 2


def test_a_second_rollback_starts_a_third_history():
    backups = [backup(10, hour=0), backup(15, hour=2, chain=2)]
    segments = [segment(11, 30, hour=1, fingerprint="first"), segment(16, 20, hour=3, chain=2, fingerprint="second")]
    head = head_of(Contents(backups, segments), OWNER, position(25))
    assert choose_chain(head, position(25), "second") == Chain(UUID, 2, is_proven=True)
    assert choose_chain(head, position(25), "third").number == 3
    assert choose_chain(head, position(12), "").number == 3
    assert len({history_id(UUID, chain)[:8] for chain in (1, 2, 3)}) == 3


@pytest.mark.parametrize(("fingerprint", "chain"), [("archived", 1), ("other", 2)])
def test_a_member_whose_logs_reach_back_far_enough_supplies_the_fingerprint(fingerprint, chain):
    members = {"replaced": Member("c", position(60, oldest=40)), "sw2": Member("c", position(60, oldest=5))}
    contents = Contents([backup(10, hour=0)], [segment(11, 30, hour=1, fingerprint="archived")])

    def ask(node, probe):
        assert node == "sw2"
        return fingerprint if "as fingerprint" in probe.script else (Log("binlog.000001", 5),)

    found = find_chain(ask, members, contents, OWNER, position(60))
    assert (found.number, found.is_proven) == (chain, chain == 1)


@pytest.mark.parametrize(("before_gap", "chain"), [("archived", 1), ("other", 2)])
def test_a_member_that_joined_after_a_rollback_does_not_hide_it(before_gap, chain):
    segments = [segment(11, 20, hour=1, fingerprint="archived"), segment(26, 50, hour=2, fingerprint="joined")]
    contents = Contents([backup(10, hour=0, fingerprint="base")], segments)
    member = Member("c", position(60, oldest=5))
    fingerprints = {20: before_gap, 50: "joined"}
    answers = {fingerprint_probe(member, "binlog.000001", number).script: text for number, text in fingerprints.items()}

    def ask(node, probe):
        return answers[probe.script] if "as fingerprint" in probe.script else (Log("binlog.000001", 5),)

    assert find_chain(ask, {"donor": member}, contents, OWNER, position(60)).number == chain


def test_a_recorded_rollback_outlasts_its_evidence():
    marker = segment(0, 0, hour=2, chain=2, span=None)
    contents = Contents([backup(10, hour=0, chain=0)], [segment(11, 30, hour=1, chain=0), marker])
    assert choose_chain(head_of(contents, OWNER, position(60)), position(60), "").number == 2
    assert parse_target(end_of_archive(contents.snapshots, contents.segments, OWNER)).number == 30


def test_the_later_chain_is_the_latest_whatever_its_date():
    backups = [backup(15, hour=0, chain=2), backup(20, hour=5)]
    segments = [segment(21, 30, hour=6), segment(16, 90, hour=7, chain=2)]
    assert parse_target(end_of_archive(backups, segments, OWNER)).number == 90


def test_latest_is_refused_if_another_history_has_later_uploads():
    backups = [backup(15, hour=0, position="restored:15"), backup(20, hour=5)]
    segments = [segment(21, 30, hour=6), segment(16, 90, hour=7, cluster_uuid="restored")]
    assert end_of_archive(backups, segments, OWNER).obstacle is Obstacle.MISDATED


def test_a_kit_is_refused_if_only_another_history_has_later_uploads():
    backups = [backup(15, hour=0, position="restored:15"), backup(20, hour=5)]
    contents = Contents(backups, [segment(16, 90, hour=7, cluster_uuid="restored")])
    with pytest.raises(UsageError):
        kit._end_of_archive(backups[1], contents)


def test_a_restore_never_mixes_two_histories():
    backups = [backup(10, hour=0), backup(15, hour=2, chain=2)]
    discarded = segment(11, 30, hour=1)
    new = segment(16, 60, hour=3, chain=2)
    segments = [discarded, new]
    assert [coverage.segments for coverage in coverage_of(backups, segments, OWNER)] == [(discarded,), (new,)]
    assert replayed(plan("latest", backups, segments)) == [new]
    assert replayed(plan("7-7-25", backups, segments)) == [new]
    assert replayed(plan(f"7-7-25@{UUID[:8]}", backups, segments)) == [discarded]
    assert plan(f"7-7-50@{UUID[:8]}", backups, segments).obstacle is Obstacle.AFTER_THE_END


def test_a_gtid_that_only_the_discarded_history_has_is_ambiguous():
    backups = [backup(10, hour=0), backup(15, hour=2, chain=2)]
    segments = [segment(11, 30, hour=1)]
    assert plan("7-7-25", backups, segments) == Refusal(Obstacle.AMBIGUOUS, f"7-7-25@{UUID[:8]}")
    assert plan("latest", backups, segments).base == backups[1]


# -- the end of the archive ----------------------------------------------------------------------------------------------


def test_latest_is_a_restore_target():
    target = parse_target(Params(restore_to="latest").restore_to)
    assert target == RecoveryTarget() and str(target) == "latest"


def test_the_end_of_the_archive_names_the_last_transaction_and_its_history():
    backups = [backup(10, hour=0, chain=2)]
    segments = [segment(11, 20, hour=1, chain=2), segment(21, 30, hour=2, chain=2)]
    end = parse_target(end_of_archive(backups, segments, OWNER))
    assert end == RecoveryTarget(source="7-7", number=30, history=history_id(UUID, 2)[:8])
    assert replayed(plan("latest", backups, segments)) == segments


def test_the_end_of_an_archive_without_segments_is_the_backup():
    assert parse_target(end_of_archive([backup(10, hour=0)], [], OWNER)).number == 10


def test_chained_segments_continue_a_backup_that_is_dated_after_them():
    backups = [backup(10, hour=24)]
    segments = [segment(13, 20, hour=1), segment(11, 12, hour=25)]
    (coverage,) = coverage_of(backups, segments, OWNER)
    assert (coverage.last, coverage.gap) == (20, None)
    assert replayed(plan("latest", backups, segments)) == [segments[1], segments[0]]


@pytest.mark.parametrize(
    ("segments", "obstacle", "nearest"),
    [
        ([segment(11, 15, hour=2), segment(18, 20, hour=3)], Obstacle.GAP, 15),
        ([segment(11, 15, hour=2, position=20)], Obstacle.GAP, 15),
        ([segment(11, 15, hour=2), segment(16, 20, hour=3, replicated_gtids="9-9-5")], Obstacle.STANDBY, 15),
        ([segment(11, 20, hour=0, chain=0)], Obstacle.MISDATED, 10),
    ],
    ids=["gap", "gap at the end", "standby", "misdated without a chain"],
)
def test_an_unreachable_end_is_refused_with_the_last_restorable_point(segments, obstacle, nearest):
    backups = [backup(10, hour=1)]
    refusal = end_of_archive(backups, segments, OWNER)
    assert (refusal.obstacle, parse_target(refusal.nearest).number) == (obstacle, nearest)
    assert plan("latest", backups, segments) == refusal
    assert not isinstance(plan(refusal.nearest, backups, segments), Refusal)


def test_an_archive_without_a_usable_backup_has_no_end():
    assert end_of_archive([], [], OWNER) == Refusal(Obstacle.NO_BACKUP)
    assert end_of_archive([backup(10, hour=0, gtid="", source="")], [], OWNER) == Refusal(Obstacle.NO_GTID)


# -- metrics -------------------------------------------------------------------------------------------------------------


def metrics_of(backups, segments):
    return archive_metrics(coverage_of(backups, segments, OWNER))


def test_an_unbroken_archive_is_restorable_up_to_its_last_segment():
    metrics = metrics_of([backup(10, hour=0), backup(20, hour=2)], [segment(11, 20, hour=1), segment(21, 30, hour=3)])
    assert metrics[BackupMetric.RESTORABLE] == at(3)
    assert metrics[BackupMetric.GAP].timestamp() == 0


def test_a_gap_is_current_until_a_backup_ends_it():
    segments = [segment(11, 15, hour=1), segment(18, 20, hour=2)]
    before = datetime.now(UTC)
    broken = metrics_of([backup(10, hour=0)], segments)
    assert broken[BackupMetric.RESTORABLE] == at(1)
    assert broken[BackupMetric.GAP] >= before

    ended = metrics_of([backup(10, hour=0), backup(20, hour=3)], segments)
    assert ended == {BackupMetric.RESTORABLE: at(3), BackupMetric.EARLIEST: at(0), BackupMetric.GAP: at(3)}
