"""The journal's entry for a migration keeps the keys of earlier releases."""

from unittest.mock import Mock

from swarmbook.phases.migrate.progress import MigrationProgress, read_progress, save_progress


def test_the_number_of_equal_tables_is_stored_under_its_released_key() -> None:
    target = Mock()
    progress = save_progress(target, MigrationProgress(stage="copy", equal_table_count=3))
    (journal_id,), entry = target.write_journal_entry.call_args
    assert entry["compared"] == 3
    assert "equal_table_count" not in entry
    target.journal.return_value = {journal_id: entry}
    assert read_progress(target) == progress
