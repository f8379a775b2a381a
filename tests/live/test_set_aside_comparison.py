"""Notebook 16 compares the datadir of a plain Galera server that was really evicted. These tests need no lab.

The node is an sshd on this computer, and the member is a container on a copy of a surviving server's datadir.
"""

import getpass
import os
import subprocess
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import AgentStatus
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import ensure_image
from swarmbook.images.pins import recipe_of
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.phases import set_aside
from swarmbook.phases.set_aside import comparison, copy
from swarmbook.phases.set_aside.listing import COPY_FOLDER
from swarmbook.phases.set_aside.rows import CLUSTER_ROWS_FILE, DIRECTORY_ROWS_FILE
from swarmbook.phases.set_aside.transactions import LACKING_FILE, UNCONFIRMED_FILE
from swarmbook.ssh.keys import generate_key
from swarmbook.state.cluster import Cluster
from tests.unit.sshd import Server

from .conftest import until
from .plain_servers import servers_of

pytestmark = pytest.mark.long
SERIES = os.environ.get("SWARMBOOK_TEST_SERIES", "11.8 10.11").split()
NAME = "forked-20261226T102000Z"
LOST = "only copy"
LOG_OPTIONS = ["log-bin=binlog", "log-slave-updates", "wsrep-gtid-mode=ON", "server-id=1"]
#: The members log these differently, but none may be reported.
SHARED = [
    "CREATE TABLE votes (id INT PRIMARY KEY, v TEXT)",
    "CREATE TABLE Unkeyed (v BLOB, f FLOAT, t TIMESTAMP(6) NULL)",
    "CREATE TABLE versioned (id INT PRIMARY KEY, v INT) WITH SYSTEM VERSIONING",
    "CREATE TABLE children (id INT PRIMARY KEY, vote INT REFERENCES votes (id) ON DELETE CASCADE)",
    "CREATE VIEW shown AS SELECT id FROM votes",
    "CREATE TRIGGER copied AFTER INSERT ON children FOR EACH ROW\nINSERT INTO Unkeyed (v) VALUES (NEW.id)",
    "CREATE PROCEDURE nothing() DO 1",
    "CREATE USER reader IDENTIFIED BY 'a password'",
    "INSERT INTO votes SELECT seq, REPEAT('x', 100) FROM seq_100_to_900",
    "INSERT INTO children VALUES (1, 100)",
    "DELETE FROM votes WHERE id = 100",
    "INSERT INTO versioned VALUES (1, 1), (2, 2)",
    "UPDATE versioned SET v = 3 WHERE id = 1",
    "DELETE FROM versioned WHERE id = 2",
    "CREATE TABLE selected SELECT id FROM votes LIMIT 3",
    "FLUSH BINARY LOGS",
    "BEGIN",
    "INSERT INTO Unkeyed VALUES (x'00ff0a', 1.1, NOW(6))",
    "SAVEPOINT here",
    "INSERT INTO Unkeyed VALUES (NULL, NULL, NULL)",
    "ROLLBACK TO here",
    "DO SLEEP(1.1)",
    "INSERT INTO Unkeyed VALUES ('a', SLEEP(1.1), NULL)",
    "COMMIT",
    "ALTER TABLE selected ADD COLUMN v INT",
    "DROP TABLE selected",
]


def execute(servers, number, *statements):
    with servers.connect(number) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)


@pytest.fixture(
    scope="module",
    params=[(series, corrections) for series in SERIES for corrections in (False, True)],
    ids=lambda param: f"{param[0]}-{'corrected' if param[1] else 'stock'}",
)
def eviction(request, docker_engine, tmp_path_factory):
    """Return the image, and a folder with the datadirs of an evicted server and of a server that continued."""
    series, corrections = request.param
    params = Params(mariadb_version=series, mariadb_corrections=corrections)
    image, _ = ensure_image(ensure_engine(), recipe_of(params, "galera"))
    folder = tmp_path_factory.mktemp("eviction")
    with servers_of(docker_engine, image, corrections=corrections) as servers, servers.running(3, LOG_OPTIONS):
        execute(servers, 1, *SHARED)
        execute(servers, 1, "SET wsrep_on = OFF, sql_log_bin = OFF", "INSERT INTO votes VALUES (1, '')")
        execute(servers, 1, f"UPDATE votes SET v = '{LOST}' WHERE id = 1")
        until(lambda: servers.status(1, "wsrep_local_state_comment") == "Inconsistent")
        until(lambda: servers.status(2, "wsrep_cluster_size") == "2")
        execute(servers, 2, "INSERT INTO votes VALUES (2, 'later')", "FLUSH ENGINE LOGS")
        execute(servers, 1, "SET wsrep_on = OFF", "FLUSH LOCAL ENGINE LOGS")
        servers.export(1, folder / NAME)
        servers.export(2, folder / "data")
    return image, corrections, folder


class Scene:
    """A node with the set-aside directory and a member."""

    def __init__(self, folder, params):
        self.folder = folder
        self.directory = folder / NAME
        self.params = params
        self.files = {}

    def compare(self, **changes):
        """Run the comparison, read its files, and return the book."""
        params = self.params.model_copy(update={"set_aside_compare": f"sw1/{NAME}", **changes})
        before = self.checksums()
        with Book(PhaseId.SET_ASIDE, params) as book:
            try:
                set_aside.compare(book)
            finally:
                latest = max(book.cluster.root.glob("set-aside/lab/*"))
                self.files = {file.name: file.read_text(errors="replace") for file in latest.iterdir()}
                assert self.checksums() == before
                assert not (self.folder / COPY_FOLDER).exists()
        return book

    def fails(self, **changes):
        with pytest.raises(CheckFailed) as failure:
            self.compare(**changes)
        assert failure.value.code is Code.SET_ASIDE_NOT_COMPARED

    def checksums(self):
        return subprocess.check_output(["cksum", *sorted(filter(Path.is_file, self.directory.rglob("*")))])

    def rows(self, name):
        return self.files[name].splitlines()[1:]


@pytest.fixture
def scene(eviction, docker_engine, tmp_path, monkeypatch):
    image, corrections, source = eviction
    folder = tmp_path / "galera"
    subprocess.run(["cp", "-a", source, folder], check=True)
    monkeypatch.setenv("SWARMBOOK_HOME", str(tmp_path))
    sshd = Server(tmp_path)
    cluster = Cluster("lab")
    generate_key(cluster.key_file, "test")
    sshd.authorized.write_text(cluster.key_file.with_suffix(".pub").read_text())
    ssh = Endpoint("127.0.0.1", sshd.port)
    cluster.save_nodes([Node("sw1", "id1", ssh.host, ssh.host, ssh, sshd.key, user=getpass.getuser())], "test")
    options = (
        "--no-defaults --datadir=/data --skip-networking --log-bin=binlog --loose-innodb-buffer-pool-size-max=128M"
    )
    member = docker_engine.containers.run(
        image,
        entrypoint=["mariadbd", *options.split()],
        user="mysql",
        detach=True,
        network_mode="none",
        healthcheck={"test": ["NONE"]},
        tmpfs={"/run/mysqld": "mode=1777"},
        volumes={str(folder / "data"): {"bind": "/data"}},
    )
    monkeypatch.setattr(comparison, "ask_agents", lambda *_, **__: {"sw1": AgentStatus(member.id, reader=True)})
    monkeypatch.setattr(comparison, "member_image_on", lambda *_: image)
    monkeypatch.setattr(comparison, "lock_nodes", lambda book, purpose: book.looking())
    monkeypatch.setattr(copy, "_MIN_FREE_FRACTION", 0)
    try:
        until(lambda: member.exec_run("mariadb -uroot -e 'DO 1'").exit_code == 0, why=member.logs)
        params = Params(
            nodes=["sw1"], swarm_managers=1, mariadb_data_path=str(tmp_path), mariadb_corrections=corrections
        )
        yield Scene(folder, params)
    finally:
        member.remove(force=True, v=True)
        sshd.stop()


def test_only_the_lost_transaction_and_its_row_are_found(scene):
    (scene.folder / COPY_FOLDER / "test").mkdir(parents=True)  # as after an interrupted comparison
    book = scene.compare()
    assert set(scene.files) == {LACKING_FILE, DIRECTORY_ROWS_FILE, CLUSTER_ROWS_FILE}
    assert scene.files[LACKING_FILE].count("\tGTID 0-1-") == 1, scene.files[LACKING_FILE]
    assert f"@2='{LOST}'" in scene.files[LACKING_FILE]
    assert scene.rows(DIRECTORY_ROWS_FILE) == [f"INSERT INTO `test`.`votes` (`id`, `v`) VALUES (1, '{LOST}');"]
    assert scene.rows(CLUSTER_ROWS_FILE) == ["INSERT INTO `test`.`votes` (`id`, `v`) VALUES (2, 'later');"]
    assert LOST not in repr(book.transcript.since(0))


def test_the_row_is_found_without_binary_logs(scene):
    for log in scene.directory.glob("binlog.*[0-9]"):
        log.unlink()
    scene.compare()
    assert set(scene.files) == {DIRECTORY_ROWS_FILE, CLUSTER_ROWS_FILE}
    assert LOST in scene.files[DIRECTORY_ROWS_FILE]


def test_a_directory_of_an_earlier_series_is_read_completely(scene, monkeypatch):
    newest = Params(mariadb_corrections=scene.params.mariadb_corrections)
    image, _ = ensure_image(ensure_engine(), recipe_of(newest, "galera"))
    monkeypatch.setattr(comparison, "member_image_on", lambda *_: image)
    scene.compare()
    assert len(scene.rows(DIRECTORY_ROWS_FILE)) == len(scene.rows(CLUSTER_ROWS_FILE)) == 1


def test_transactions_before_the_members_logs_are_unconfirmed(scene):
    for log in sorted((scene.folder / "data").glob("binlog.*[0-9]"))[:-1]:
        log.unlink()
    scene.compare()
    assert LACKING_FILE not in scene.files
    assert LOST in scene.files[UNCONFIRMED_FILE]


def test_a_damaged_redo_log_fails_the_comparison_but_keeps_the_transactions(scene):
    with (scene.directory / "ib_logfile0").open("r+b") as log:
        log.write(b"\xff" * 4096)
    scene.fails()
    assert set(scene.files) == {LACKING_FILE}


def test_damage_in_the_open_binary_log_fails_the_comparison(scene):
    log = max(scene.directory.glob("binlog.*[0-9]"))
    os.truncate(log, log.stat().st_size - 60)
    scene.fails()
    assert LOST in scene.files[DIRECTORY_ROWS_FILE]


def test_a_full_disk_fails_the_comparison_but_keeps_the_transactions(scene, monkeypatch):
    monkeypatch.setattr(copy, "_MIN_FREE_FRACTION", 1)
    scene.fails()
    assert set(scene.files) == {LACKING_FILE}


def test_a_table_that_other_storage_options_hide_fails_the_comparison(scene):
    scene.fails(mariadb_settings=["lower_case_table_names=1"])
    assert LOST in scene.files[DIRECTORY_ROWS_FILE]
