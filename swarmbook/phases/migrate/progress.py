"""The journal's entries for migrations from a server."""

import hashlib
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.fence import Fence
from swarmbook.phases.migrate.replication import wait_for_read_only_state

_JOURNAL_ID = "migration"


@dataclass(frozen=True)
class MigrationProgress:
    """The state of a migration.

    Args:
        source: The source's addresses and databases.
        stage: The last completed stage: ``copy``, ``replicate``, ``cutover`` or ``back``; empty during the copy.
        equal_table_count: The number of tables that were equal in the last comparison; None before it.
        source_position: The source's final GTID position.
        cluster_position: The cluster's GTID position at the cutover.
        pause_s: The time for which neither side accepted writes; None if the switch was interrupted.
        finished: The tasks after the cutover or after going back are done.
        event_statuses: Whether each event ran on the source. A Galera source loses an event's status if the member
            that holds it fails.
        objects: The objects that were copied; None in an entry of release 0.3.0.
        fences: What a cutover has disabled, or was about to disable, by the server's address.
    """

    source: str = ""
    stage: str = ""
    equal_table_count: int | None = None
    source_position: str = ""
    cluster_position: str = ""
    pause_s: float | None = None
    finished: bool = False
    event_statuses: dict[str, bool] = field(default_factory=dict)
    objects: list[SchemaObject] | None = None
    fences: dict[str, Fence] = field(default_factory=dict)

    @property
    def databases(self) -> list[str]:
        """The migrated databases."""
        return self.source.rpartition(" from ")[0].split(", ")


def read_progress(target: Target) -> MigrationProgress:
    """Read the entry of the latest migration."""
    return _parse(target.journal().get(_JOURNAL_ID, {}))


def read_cutovers(target: Target) -> list[MigrationProgress]:
    """Read the entries of all sources that have been cut over, which keep their way back during later migrations."""
    return [_parse(entry) for entry in target.journal().values() if entry.get("stage") == "cutover"]


def _parse(entry: dict[str, Any]) -> MigrationProgress:
    objects = entry.pop("objects", None)
    fences = {address: Fence(**fence) for address, fence in entry.pop("fences", {}).items()}
    equal_table_count = entry.pop("compared", None)
    progress = MigrationProgress(**entry, fences=fences, equal_table_count=equal_table_count)
    return progress if objects is None else replace(progress, objects=[SchemaObject(**item) for item in objects])


def save_progress(target: Target, progress: MigrationProgress) -> MigrationProgress:
    """Write the source's own entry and that of the latest migration, and return ``progress``."""
    source_id = f"{_JOURNAL_ID} {hashlib.sha256(progress.source.encode()).hexdigest()}"
    entry = asdict(progress)
    entry["compared"] = entry.pop("equal_table_count")
    target.write_journal_entry(source_id, **entry)
    target.write_journal_entry(_JOURNAL_ID, **entry)
    return progress


def make_cluster_writable(target: Target, progress: MigrationProgress) -> None:
    """Stop following the source, and record that in the journal in the same transaction."""
    target.server.rows("BEGIN")
    save_progress(target, progress)
    target.server.rows("DELETE FROM swarmbook.following")
    target.server.rows("COMMIT")
    wait_for_read_only_state(target, read_only=False)
