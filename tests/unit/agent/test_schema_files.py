"""The files in the datadir show which definitions may have changed."""

import shutil
import time

import pytest

from swarmbook.agent.schema_files import EVENTS_FILE, ROUTINES_FILE, SchemaFiles


def settle(files):
    """Return the changes, including those that are reported again because their timestamps are recent."""
    changed = files.changes()
    time.sleep(0.1)
    return changed | files.changes()


@pytest.fixture
def files(tmp_path):
    paths = [
        "app/db.opt",
        "app/t.frm",
        "app/t.ibd",
        "app/g.TRN",
        "app/#sql-1.frm",
        "sys/v.frm",
        ROUTINES_FILE,
        "aria_log.00000001",
    ]
    for path in paths:
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_text("a")
    files = SchemaFiles(tmp_path)
    assert settle(files) == {"app/db.opt", "app/t.frm", "app/g.TRN", ROUTINES_FILE, EVENTS_FILE}
    return files


def test_writing_rows_changes_no_definition(files, tmp_path):
    (tmp_path / "app/t.ibd").write_text("b")
    assert settle(files) == set()


@pytest.mark.parametrize("path", ["app/db.opt", ROUTINES_FILE])
def test_a_file_that_is_overwritten_in_place_has_changed(files, tmp_path, path):
    (tmp_path / path).write_text("b")
    assert settle(files) == {path}


@pytest.mark.parametrize("log", ["aria_log.00000001", "aria_log.00000002"])
def test_events_may_have_changed_when_arias_log_has(files, tmp_path, log):
    (tmp_path / log).write_text("b")
    assert settle(files) == {EVENTS_FILE}


def test_a_replaced_definition_has_changed(files, tmp_path):
    (tmp_path / "app/#sql-1.frm").replace(tmp_path / "app/t.frm")
    assert settle(files) == {"app/t.frm"}


def test_a_discarded_tablespace_changes_its_table(files, tmp_path):
    (tmp_path / "app/t.ibd").unlink()
    assert settle(files) == {"app/t.frm"}
    assert not files.stamp_of("app/t.frm").has_tablespace


def test_a_dropped_database_removes_all_its_files(files, tmp_path):
    shutil.rmtree(tmp_path / "app")
    assert settle(files) == {"app/db.opt", "app/t.frm", "app/g.TRN"}
    assert files.stamp_of("app/t.frm") is None
