"""Restores with a repository that cannot be written, a wrong clock, a rollback, and rows that the archive lacks."""

import contextlib
import shutil
import subprocess
import threading

import pytest

from .conftest import until
from .writer import SQL, ask

pytestmark = pytest.mark.long
NODE = "d1"
VOLUME = "/var/lib/docker/volumes/galera-data/_data"


@pytest.fixture(scope="module")
def disk(tmp_path_factory):
    folder = tmp_path_factory.mktemp("disk")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=300m", "tmpfs", folder], check=True)
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


@pytest.fixture(scope="module")
def lab(disk, make_lab):
    made = make_lab(
        [NODE], swarm_managers=1, mariadb_port=SQL, mariadb_binlog_days=1, backup_repository=str(disk / "repository")
    )
    made.ensure_built()
    ask(made, NODE, "CREATE TABLE t (id UUID PRIMARY KEY DEFAULT UUID(), what TEXT)")
    made.book("backup").expect(0)
    return made


def root(lab, statements):
    return lab.book("sql", "--root", statements).expect(0).out


def write(lab, what, count):
    for _ in range(count):
        ask(lab, NODE, "INSERT INTO t (what) VALUES (%s)", what)


def rows(lab, database):
    return sorted(root(lab, f"SELECT * FROM {database}.t").splitlines())


def restore_copy(lab, *options):
    root(lab, "DROP DATABASE IF EXISTS copy")
    return lab.book("restore", "--only", "app.t", "--into", "copy", *options)


def assert_latest_is_live(lab):
    restore_copy(lab, "--to", "latest").expect(0)
    assert rows(lab, "copy") == rows(lab, "app")


def test_a_plain_restore_replays_the_commits_that_the_backup_lacks(lab):
    write(lab, "after the backup", 7)
    restore_copy(lab, "--snapshot", "latest").expect(0)
    assert rows(lab, "copy") == []
    restore_copy(lab).expect(0)
    assert rows(lab, "copy") == rows(lab, "app")


def test_a_restore_works_from_a_read_only_repository(lab, disk):
    subprocess.run(["mount", "-o", "remount,ro", disk], check=True)
    try:
        with pytest.raises(OSError, match="Read-only"):
            (disk / "repository" / "file").touch()
        assert_latest_is_live(lab)
    finally:
        subprocess.run(["mount", "-o", "remount,rw", disk], check=True)


def test_a_restore_works_from_a_full_repository(lab, disk):
    with (disk / "filler").open("wb", buffering=0) as filler, pytest.raises(OSError, match="No space"):
        while True:
            filler.write(bytes(1 << 12))
    try:
        assert_latest_is_live(lab)
    finally:
        (disk / "filler").unlink()


@contextlib.contextmanager
def writing(lab):
    done = threading.Event()

    def write_until_done():
        while not done.wait(0.02):
            write(lab, "busy", 1)

    thread = threading.Thread(target=write_until_done)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def checks(lab):
    ledger = (lab.runs[-1] / "ledger.jsonl").read_text().splitlines()
    return [line for line in ledger if '"event":"check"' in line]


def test_a_test_restore_compares_the_rows_of_a_busy_cluster(lab):
    assert "not proven" in lab.book("status").expect(0).out
    with writing(lab):
        lab.book("backup", "--maintain", "--verify").expect(0)
    assert any("the same for 2 tables" in check for check in checks(lab))
    assert "last proven" in lab.book("status").expect(0).out


def test_a_test_restore_finds_rows_that_the_archive_lacks(lab):
    root(lab, "SET wsrep_on = OFF, sql_log_bin = OFF; INSERT INTO app.t (what) VALUES ('not logged')")
    lab.book("backup", "--maintain", "--verify").expect(1, "app.t")
    assert "FAILED" in lab.book("status").out
    # The replay cannot delete a row that it has never inserted.
    before = root(lab, "SELECT WSREP_LAST_SEEN_GTID()").split()[-1]
    root(lab, "DELETE FROM app.t WHERE what = 'not logged'")
    lab.book("archive").expect(0)
    restore_copy(lab, "--to", "latest").refused(
        3, "swarmbook explain replay-failed", f"--to {before.rpartition('-')[0]}"
    )
    lab.book("backup", "--verify").expect(0)
    assert "FAILED" not in lab.book("status").expect(0).out


def offline(lab, script):
    """Run a script in the member's folder while the database is stopped."""
    machine = lab.machine(NODE)
    machine.sh(f"docker service scale --detach galera_{NODE}=0")
    until(lambda: not machine.sh(f"docker ps -qf name=galera_{NODE}"), pause=0.5)
    machine.sh(f"cd {VOLUME} && {script} && docker service scale --detach galera_{NODE}=1")
    until(lambda: lab.book("status").code == 0, pause=1)


@pytest.mark.parametrize("new_rows", [2, 9], ids=["fewer commits", "more commits"])
def test_a_rollback_starts_a_new_history(lab, new_rows):
    offline(lab, "cp -a . ../copy")
    write(lab, "discarded", 5)
    discarded = rows(lab, "app")
    lab.book("archive").expect(0)
    offline(lab, "find . -mindepth 1 -delete && cp -a ../copy/. . && rm -r ../copy")
    write(lab, "new", new_rows)
    assert not any("discarded" in row for row in rows(lab, "app"))
    lab.book("archive").refused(2, "swarmbook backup PARAMS")
    restore_copy(lab, "--to", "latest").expect(0)
    assert rows(lab, "copy") == discarded
    lab.book("backup").expect(0)
    write(lab, "newer", 9)
    lab.book("archive").expect(0)
    assert_latest_is_live(lab)


def test_a_backup_with_a_wrong_date_hides_no_later_commit(lab, tmp_path):
    wrapper = tmp_path / "restic"
    wrapper.write_text(
        f'#!/bin/sh\ncase " $* " in *" backup "*) set -- "$@" --time "$(date -d tomorrow "+%F %T")";; esac\n'
        f'exec {shutil.which("restic")} "$@"\n'
    )
    wrapper.chmod(0o755)
    wrong_clock = {"PATH": f"{tmp_path}:{lab.env['PATH']}"}
    lab.book("backup", env=wrong_clock).expect(0)
    write(lab, "dated tomorrow", 2)
    lab.book("archive", env=wrong_clock).expect(0)
    write(lab, "dated today", 8)
    lab.book("archive").expect(0)
    assert_latest_is_live(lab)


def test_a_replay_works_with_the_operators_sql_mode(lab):
    lab.params["mariadb_settings"] = ["sql_mode=ORACLE,EMPTY_STRING_IS_NULL"]
    write(lab, "oracle", 1)
    lab.book("archive").expect(0)
    assert_latest_is_live(lab)
