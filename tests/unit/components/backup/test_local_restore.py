"""Scheduled backups and test restores of a real MariaDB server without Galera."""

import contextlib
import getpass
import resource
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from benchmarks.rounds import BACKUP, PASSWORD, IdleScheduler
from swarmbook.base.secrets import Secret
from swarmbook.components.backup import local_restore, scheduler
from swarmbook.components.backup.local_restore import RestoreFailed, restore_and_check
from swarmbook.components.backup.mbstream import InvalidBackupStream, backup_command
from swarmbook.components.backup.restic import Restic
from swarmbook.ssh.commands import sh
from tests.live.conftest import until
from tests.unit.servers import listening

pytestmark = pytest.mark.long
SETTINGS = [f"user={getpass.getuser()}"]
#: The database has more tables than the soft limit on open files allows.
TABLES, LIMIT = 150, 100
SQL = (
    "CREATE DATABASE app; USE app; CREATE SEQUENCE s; CREATE TABLE big (id INT PRIMARY KEY, v TEXT, FULLTEXT (v)); "
    "INSERT INTO big SELECT seq, MD5(seq) FROM seq_1_to_5000; CREATE VIEW v AS SELECT * FROM big; "
    "CREATE TABLE cold (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_5000; "
    + "".join(f"CREATE TABLE t{each} (id INT PRIMARY KEY) SELECT 1 AS id;" for each in range(TABLES))
    + "CHECKSUM TABLE big"
)


@pytest.fixture(scope="module")
def source():
    """Yield a function that backs up a running server, and the checksum of one table."""
    with tempfile.TemporaryDirectory() as folder:
        login = ["--no-defaults", f"--socket={folder}/socket", f"--{SETTINGS[0]}"]
        files = [*login, f"--datadir={folder}/data", f"--tmpdir={folder}"]
        subprocess.run(["mariadb-install-db", *files, "--force", "--skip-name-resolve"], check=True)
        with subprocess.Popen(
            ["mariadbd", *files, "--skip-networking", "--loose-innodb-buffer-pool-size-max=128M"]
        ) as server:
            try:
                until(Path(folder, "socket").exists)
                checksum = subprocess.check_output(["mariadb", *login, "-Ne", SQL], text=True).split()[-1]
                command = backup_command(sh("@{login} --target-dir=@{folder}/backup", login=login, folder=folder))
                yield lambda before="": subprocess.check_output(["sh", "-c", before + command]), checksum
            finally:
                server.kill()


@pytest.fixture(autouse=True)
def _small_limits(source, monkeypatch):
    monkeypatch.setattr(local_restore, "_MIN_FREE_FRACTION", 0)
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (LIMIT, limits[1]))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)


def test_backup_and_restore_work_with_more_tables_than_the_open_file_limit(source):
    back_up, checksum = source
    with pytest.raises(subprocess.CalledProcessError):
        back_up(f"ulimit -Hn {LIMIT}; ")
    report = restore_and_check(BACKUP, [back_up()], SETTINGS, 120)
    assert report.checksums["app.big"] == checksum and len(report.tables) > TABLES


def test_a_test_restore_fails_on_a_bad_backup_or_a_full_disk(source, monkeypatch):
    stream, start_server, folders = source[0](), local_restore._server, []
    with pytest.raises(InvalidBackupStream):
        restore_and_check(BACKUP, [stream[:-100]], SETTINGS, 120)
    with pytest.raises(RestoreFailed, match="backup_test_restores"):
        restore_and_check(replace(BACKUP, size=1 << 60), [], SETTINGS, 120)

    def damage_a_page(data, *rest):
        folders.append(data)
        with (data / "app/cold.ibd").open("r+b") as file:
            file.seek(5 * 16384 + 500)
            file.write(b"damaged")
        return start_server(data, *rest)

    monkeypatch.setattr(local_restore, "_server", damage_a_page)
    with pytest.raises(RestoreFailed, match="cold"):
        restore_and_check(BACKUP, [stream], SETTINGS, 120)
    assert not folders[0].exists()


def test_a_reader_instead_of_the_writer_runs_one_test_restore_of_the_latest_backup(source, home, monkeypatch):
    monkeypatch.setenv("RESTIC_CACHE_DIR", str(home / "cache"))
    monkeypatch.setattr(scheduler, "METRICS", str(home))
    monkeypatch.setattr(scheduler, "STATUS", str(home / "status.json"))
    monkeypatch.setattr(scheduler, "_listen_on_busy_port", contextlib.nullcontext)
    monkeypatch.setattr(scheduler, "restore_due", lambda _, tested, now: not tested)
    monkeypatch.setattr(scheduler, "can_replay", lambda *_: False)  # The source server has no binary log.
    restic, backup = Restic(str(home / "db"), Secret("password", PASSWORD), 600), replace(BACKUP, token="1")
    restic.initialize()
    restic.back_up(replace(backup, complete=False), lambda write: write(source[0]()) or backup)
    with listening(["rclone", "serve", "restic", "--append-only", home], "--addr", home) as at:
        member = IdleScheduler(f"rest:http://{at}/db/", tests=True, has_readers=True, settings=SETTINGS)
        member._start_worker(False, backup, busy=False, writable=True)
        assert member._worker.ident is None
        for _ in range(2):
            member.run_round()
            member._worker.join()
        member._publish_tasks()
    (tested,) = restic.contents().test_restore_times
    assert (
        f'verified_seconds{{database="galera",source="schedule"}} {tested.timestamp():.0f}'
        in (home / "schedule.prom").read_text()
    )
    assert (
        f'oldest_seconds{{database="galera",source="schedule"}} {restic.contents().snapshots[0].time.timestamp():.0f}'
        in (home / "tasks.prom").read_text()
    )
