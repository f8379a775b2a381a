"""Which repository a standby or a rebuilt cluster reads and writes, with the real restic program."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.backup.repository import contents_of, repository_address, repository_of
from swarmbook.components.backup.restic import Contents
from swarmbook.model.archive import Segment, tags_of
from swarmbook.model.phases import PhaseId
from swarmbook.model.snapshots import Snapshot
from swarmbook.params import Params
from swarmbook.phases.backup.ownership import refuse_reserved_repository
from swarmbook.phases.backup.step import take
from swarmbook.state.cluster import Cluster
from swarmbook.state.kit import RecoveryKit
from swarmbook.testing.errors import raises
from tests.skips import require_programs

NOW = datetime.now(UTC)
SOURCE_BACKUP = Snapshot("", NOW, "near", "galera")
SCHEDULED_SEGMENT = Segment("", NOW, "near", "galera", "galera-n1", scheduled=True)


def standby(phase: str, **values: Any) -> Book:
    params = Params(cluster="far", standby_of="near.yaml", with_endpoint=True, mariadb_binlog_days=1, **values)
    return Book(phase, params)


@pytest.fixture
def source(home: Path) -> Book:
    (home / "near.yaml").write_text(yaml.safe_dump({"cluster": "near"}))
    return Book(PhaseId.BACKUP, Params(cluster="near"))


@pytest.mark.slow
def test_a_standby_reads_the_sources_repository_but_cannot_back_up_to_it(source: Book) -> None:
    require_programs("restic")
    repository = repository_of(source)
    repository.initialize()
    repository.save("near", tags_of(SCHEDULED_SEGMENT), "segment", lambda write: write(b"events"))

    contents = contents_of(standby(PhaseId.RESTORE, restore_cluster="near"), required=True)
    assert contents is not None
    assert [segment.owner for segment in contents.segments] == ["near/galera"]

    password = f"file:{source.cluster.secrets_folder / 'backup-password'}"
    with raises(Code.SNAPSHOT_OF_ANOTHER):
        take.observe(standby(PhaseId.BACKUP, backup_repository="backups/near", backup_password=password))


@pytest.mark.parametrize(
    ("phase", "restore_cluster", "folder"),
    [
        (PhaseId.RESTORE, "near", "near"),
        (PhaseId.RESTORE_COPY, "near", "near"),
        (PhaseId.RESTORE, "", "far"),
        (PhaseId.RESTORE, "third", "far"),
        (PhaseId.SCHEDULED_BACKUPS, "near", "far"),
        (PhaseId.BACKUP, "near", "far"),
    ],
)
def test_only_a_restore_of_the_source_uses_its_repository(
    source: Book, home: Path, phase: str, restore_cluster: str, folder: str
) -> None:
    assert repository_address(standby(phase, restore_cluster=restore_cluster)) == str(home / "backups" / folder)


def test_a_restore_generates_no_password_for_the_source(source: Book) -> None:
    repository_of(standby(PhaseId.RESTORE, restore_cluster="near"))
    assert not (source.cluster.secrets_folder / "backup-password").exists()


def test_a_shared_repository_is_opened_with_the_standbys_own_password(home: Path) -> None:
    (home / "near.yaml").write_text(yaml.safe_dump({"cluster": "near", "backup_password": "file:deleted"}))
    book = standby(PhaseId.RESTORE, restore_cluster="near", backup_repository="backups/near")
    assert repository_of(book).repository == str(home / "backups" / "near")


def test_a_repository_without_schedulers_can_be_shared() -> None:
    manual_segment = Segment("", NOW, "near", "galera")
    refuse_reserved_repository(standby(PhaseId.BACKUP), Contents([SOURCE_BACKUP], [manual_segment]))


def test_a_cluster_that_already_uses_the_repository_keeps_its_backups() -> None:
    backups = [SOURCE_BACKUP, Snapshot("", NOW, "far", "galera")]
    refuse_reserved_repository(standby(PhaseId.BACKUP), Contents(backups, [SCHEDULED_SEGMENT]))


def test_a_rebuilt_cluster_cannot_use_the_repository_of_schedulers_without_binary_logs() -> None:
    kit = RecoveryKit({"cluster": "near", "with_backups": True, "backup_repository": "/srv/near"}, {})
    copy = kit.for_new_cluster("copy")
    copy.unpack(Cluster("copy"))
    with raises(Code.SNAPSHOT_OF_ANOTHER):
        refuse_reserved_repository(Book(PhaseId.BACKUP, Params(**copy.parameters)), Contents([SOURCE_BACKUP]))
    elsewhere = Params(cluster="copy", backup_repository="/srv/shared")
    refuse_reserved_repository(Book(PhaseId.BACKUP, elsewhere), Contents([SOURCE_BACKUP]))
