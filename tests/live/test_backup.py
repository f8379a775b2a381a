"""Backups and restores. A restore that cannot succeed must leave the database unchanged."""

import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pymysql
import pytest

from .conftest import Lab, until
from .writer import SQL, ask

pytestmark = pytest.mark.long

NODES = ["b1", "b2"]
DATA = "/var/lib/docker/volumes/galera-data/_data"


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, swarm_managers=1, lab_disk_gb=4, mariadb_port=SQL, wait_timeout=240, mariadb_binlog_days=1)


def repository(lab: Lab) -> Path:
    return lab.home / "backups" / lab.name


def restic(lab: Lab, *words: str, input: bytes | None = None) -> str:
    """Run restic directly on the lab's repository."""
    password = lab.folder / "secrets" / "backup-password"
    command = ["restic", "-r", str(repository(lab)), "--password-file", str(password), *words]
    return subprocess.run(command, input=input, capture_output=True, check=True, timeout=300).stdout.decode()


def snapshots(lab: Lab) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = json.loads(restic(lab, "snapshots", "--json"))
    return sorted(found, key=lambda each: str(each["time"]))


def fill(lab: Lab) -> None:
    ask(lab, NODES[0], "CREATE TABLE IF NOT EXISTS app.kept (id INT PRIMARY KEY AUTO_INCREMENT, v VARCHAR(200))")
    ask(lab, NODES[0], "INSERT INTO app.kept (v) SELECT MD5(seq) FROM seq_1_to_5000")
    until(lambda: len(checksums(lab)) == 1, why="the members have different rows")


def checksums(lab: Lab) -> set[tuple[Any, ...]]:
    return {row for node in NODES for row in ask(lab, node, "CHECKSUM TABLE app.kept")}


def ensure_backup(lab: Lab) -> None:
    """Ensure that the cluster exists, has rows and has been backed up."""
    lab.ensure_built()
    if not repository(lab).exists():
        fill(lab)
        lab.book("backup").expect(0)


def changes(lab: Lab) -> list[str]:
    return [step["title"] for chapter in lab.summary()["chapters"] for step in chapter["steps"] if step["changes"]]


def test_backup_is_refused_without_machines_or_without_restic(lab: Lab) -> None:
    lab.book("backup").refused(2, "no machines")
    lab.ensure_built()
    lab.book("backup", env={"PATH": str(lab.home)}).refused(
        3, "apt-get install restic", "swarmbook explain restic-not-here"
    )


def test_a_restore_brings_back_a_dropped_table(lab: Lab) -> None:
    lab.ensure_built()
    fill(lab)
    ask(lab, NODES[0], "CREATE TABLE app.versioned (id INT PRIMARY KEY) WITH SYSTEM VERSIONING")
    before = checksums(lab)
    assert len(before) == 1
    uuid = ask(lab, NODES[0], "SHOW STATUS LIKE 'wsrep_cluster_state_uuid'")[0][1]
    lab.book("backup", "--verify").expect(0, "26 backup")
    read = json.loads((lab.runs[-1] / "backup-tables.json").read_text())
    assert ("app.kept", int(read["checksums"]["app.kept"])) in before, "the test restore differs from the database"
    metrics = lab.machine("b2").sh("cat /etc/swarmbook/metrics/galera-*.prom")
    assert 'swarmbook_backup_last_verified_seconds{database="galera"} 1' in metrics and "last_taken" in metrics
    lab.machine("b2").sh(f"test ! -e {DATA}/trial")
    assert {"app.versioned", "app.kept"} <= set(read["checksums"])
    # A backup consists of two snapshots: the data, and the marker that it is complete.
    _, made = json.loads(restic(lab, "snapshots", "--json", "--tag", "swarmbook-backup"))
    tags = dict(tag.split("=", 1) for tag in made["tags"] if "=" in tag)
    assert tags["cluster"] == lab.name and tags["member"] == "galera-b2" and tags["state"] == "complete", made
    assert tags["position"].startswith(f"{uuid}:") and int(tags["bytes"]) > 1 << 20, made
    secret = lab.secret("backup-password")
    assert not any(secret in path.read_text(errors="replace") for path in lab.runs[-1].rglob("*") if path.is_file())

    ask(lab, NODES[1], "DROP TABLE app.kept")
    lab.book("restore", "--snapshot", "latest").refused(2, "RESTORE", "--yes")
    assert len(ask(lab, NODES[0], "SHOW DATABASES")) > 1, "a refused restore changed the database"
    lab.book("restore", "--yes", "--snapshot", "latest").expect(
        0, f"{DATA}/replaced-1", "databases: app", "27 restore", "08 verify_galera"
    )
    assert checksums(lab) == before
    assert ask(lab, NODES[0], "SHOW STATUS LIKE 'wsrep_cluster_state_uuid'")[0][1] != uuid, (
        "a restore must start a new history"
    )
    lab.machine("b1").sh(f"test -d {DATA}/replaced-1/app && test ! -e {DATA}/restore.new && test ! -e {DATA}/restored")
    lab.book("run", "--from", "07").expect(0)
    assert not changes(lab), "a run after a restore must change nothing"


def gtid(lab: Lab, node: str = NODES[0]) -> str:
    """Return the GTID of the last replicated transaction on a member."""
    ((found,),) = ask(lab, node, "SELECT WSREP_LAST_SEEN_GTID()")
    return found.decode() if isinstance(found, bytes) else str(found)


def in_sync(lab: Lab) -> bool:
    """Tell whether all members serve and have the same last transaction."""
    with contextlib.suppress(pymysql.MySQLError, OSError):
        return len({gtid(lab, node) for node in NODES}) == 1
    return False


def tables(lab: Lab) -> set[str]:
    return {row[0] for row in ask(lab, NODES[0], "SHOW TABLES")}


def on_member(lab: Lab, node: str, sql: str) -> str:
    """Run SQL as root over the member's Unix socket."""
    container = lab.machine(node).sh(f"docker ps -q --filter name=galera_{node}")
    return lab.machine(node).sh(f'docker exec {container.strip()} mariadb -Ne "{sql}"')


def archived(lab: Lab) -> list[dict[str, str]]:
    """Return the tags of the segments that contain binary logs."""
    found = json.loads(restic(lab, "snapshots", "--json", "--tag", "swarmbook-binlog"))
    return [
        dict(tag.split("=", 1) for tag in each["tags"] if "=" in tag)
        for each in sorted(found, key=lambda one: str(one["time"]))
        if any(tag.startswith("numbers=") for tag in each["tags"])
    ]


def test_a_restore_by_gtid_stops_before_a_dropped_table(lab: Lab) -> None:
    ensure_backup(lab)
    lab.book("backup").expect(0)
    ask(lab, NODES[0], "INSERT INTO app.kept (v) VALUES ('after the backup')")
    ask(lab, NODES[1], "UPDATE app.kept SET v = 'changed' WHERE id < 100")
    lab.book("archive").expect(0, "newly archived", "longest delay before archiving", "point-in-time restore range")
    ask(lab, NODES[0], "INSERT INTO app.kept (v) VALUES ('after the first segment')")
    until(lambda: len(checksums(lab)) == 1, why="the members have different rows")
    before, good = checksums(lab), gtid(lab)
    assert good == gtid(lab, NODES[1]), "members agree on the GTID"
    ask(lab, NODES[1], "DROP TABLE app.kept")
    ask(lab, NODES[0], "CREATE TABLE app.later (id INT PRIMARY KEY)")
    lab.book("archive").expect(0)
    first, second = archived(lab)[-2:]
    assert first["member"] == second["member"] == "galera-b2" and first["source"] == good.rpartition("-")[0]
    assert int(first["numbers"].split("-")[1]) + 1 == int(second["numbers"].split("-")[0]), (
        "the segments must be contiguous"
    )
    lab.book("restore", "--yes", "--to", good).expect(0, "27 restore", "08 verify_galera")
    assert json.loads((lab.runs[-1] / "restored-to.json").read_text())["gtid"] == good
    assert checksums(lab) == before and "later" not in tables(lab)
    lab.machine("b1").sh(f"test ! -e {DATA}/data/.replay && test ! -e {DATA}/restore.new")
    lab.book("run", "--from", "07").expect(0)
    assert not changes(lab)
    # The restored cluster has a new history, which has no base backup yet.
    lab.book("archive").refused(2, "swarmbook backup PARAMS")


def test_a_restore_by_time_uses_segments_from_two_members(lab: Lab) -> None:
    ensure_backup(lab)
    lab.book("backup").expect(0)
    ask(lab, NODES[0], "CREATE OR REPLACE TABLE app.times (id INT PRIMARY KEY AUTO_INCREMENT, v VARCHAR(20))")
    lab.book("archive").expect(0)
    # Stop the member whose logs were archived, so that archiving switches to the other member.
    lab.machine("b1").sh("docker service scale --detach galera_b2=0")
    until(lambda: not lab.machine("b2").sh("docker ps -q --filter name=galera_b2").strip())
    ask(lab, NODES[0], "INSERT INTO app.times (v) VALUES ('in')")
    lab.book("archive").expect(0)
    lab.machine("b1").sh("docker service scale --detach galera_b2=1")
    until(lambda: in_sync(lab), why="the member has not rejoined, or its GTIDs differ")
    assert [each["member"] for each in archived(lab)[-2:]] == ["galera-b2", "galera-b1"]
    ((at,),) = ask(lab, NODES[0], "SELECT DATE_FORMAT(UTC_TIMESTAMP() + INTERVAL 2 SECOND, '%Y-%m-%d %H:%i:%S')")
    until(lambda: ask(lab, NODES[0], "SELECT UTC_TIMESTAMP() > CAST('" + str(at) + "' AS DATETIME)") == [(1,)])
    ask(lab, NODES[0], "INSERT INTO app.times (v) VALUES ('out')")
    lab.book("archive").expect(0)
    assert archived(lab)[-1]["member"] == "galera-b2"
    before = checksums(lab)
    lab.book("restore", "--yes", "--to", str(at)).expect(0, "08 verify_galera")
    assert json.loads((lab.runs[-1] / "restored-to.json").read_text())["exact"]
    assert ask(lab, NODES[0], "SELECT v FROM app.times") == [("in",)]
    assert checksums(lab) == before


def test_an_unreachable_point_in_time_is_refused_without_changes(lab: Lab) -> None:
    ensure_backup(lab)
    lab.book("backup").expect(0)
    ask(lab, NODES[0], "INSERT INTO app.kept (v) VALUES ('before the gap')")
    lab.book("archive").expect(0)
    good = gtid(lab)
    # Create a gap: purge logs that have not been archived from every member.
    ask(lab, NODES[0], "INSERT INTO app.kept (v) VALUES ('in the gap')")
    until(lambda: in_sync(lab))
    lost = gtid(lab)
    for node in NODES:
        on_member(lab, node, "FLUSH LOCAL BINARY LOGS")
        (*_, last) = on_member(lab, node, "SHOW BINARY LOGS").strip().splitlines()
        on_member(lab, node, f"PURGE BINARY LOGS TO '{last.split()[0]}'")
    ask(lab, NODES[0], "INSERT INTO app.kept (v) VALUES ('behind the gap')")
    beyond = gtid(lab)
    until(lambda: in_sync(lab))
    lab.book("archive").expect(1, f"{lost}: take another backup")
    before = checksums(lab)
    lab.book("restore", "--yes", "--to", f"{beyond}@{archived(lab)[-1]['history'][:8]}").refused(
        2, f"missing: GTID {lost}", good, "swarmbook explain moment-behind-gap"
    )
    lab.book("restore", "--yes", "--to", "2016-01-01 00:00:00").refused(
        2, "earliest", "swarmbook explain moment-outside"
    )
    lab.book("restore", "--yes", "--to", "2100-01-01 00:00:00").refused(2, "swarmbook explain moment-behind-gap")
    lab.book("restore", "--yes", "--to", "1-1-1").refused(2, "swarmbook explain moment-outside")
    lab.book("restore", "--yes", "--to", good, "--snapshot", "0" * 8).expect(2, "both restore_snapshot")
    lab.book("restore", "--yes", "--to", "yesterday").expect(2, "ParameterError", "restore_to")
    assert checksums(lab) == before
    lab.book("backup").expect(0)
    lab.book("archive").expect(0)
    lab.book("restore", "--yes", "--to", "2100-01-01 00:00:00").refused(
        2, "after the end", "swarmbook explain moment-outside"
    )


def test_an_impossible_restore_is_refused_without_changes(lab: Lab, tmp_path: Path) -> None:
    ensure_backup(lab)
    foreign = ["backup", "--stdin", "--stdin-filename", "galera.mbstream"]
    for tag in ("swarmbook", "cluster=other", "database=galera", "position=u:1", "bytes=9", "state=complete"):
        foreign += ["--tag", tag]
    restic(lab, *foreign, input=b"no stream")
    other = snapshots(lab)[-1]["id"]
    before = checksums(lab)
    lab.book("restore", "--yes", "--snapshot", other).refused(
        2, "other/galera", "swarmbook explain snapshot-of-another"
    )
    lab.book("restore", "--yes", "--snapshot", "0" * 8).refused(2, "swarmbook explain snapshot-unknown")
    lab.book("restore", "--yes", "--snapshot", "no-id").expect(2, "restore_snapshot")
    lab.book("restore", "--yes", "--snapshot", "latest", backup_repository=str(tmp_path / "nowhere")).refused(
        3, "swarmbook explain repository-not-there"
    )
    (tmp_path / "password").write_text("another-Password-than-that-1\n")
    lab.book("restore", "--yes", "--snapshot", "latest", backup_password=f"file:{tmp_path}/password").refused(
        3, "swarmbook explain repository-password"
    )
    machine = lab.machine("b2")
    free = int(machine.sh("df --output=avail -B1 /var/lib/docker | tail -n 1"))
    machine.sh(f"fallocate -l {free - (200 << 20)} /var/lib/docker/filler")
    try:
        lab.book("restore", "--yes", "--snapshot", "latest").refused(3, "b2: ", "swarmbook explain restore-no-room")
    finally:
        machine.sh("rm /var/lib/docker/filler; sync")
    # Wait for the free space, because btrfs frees it asynchronously.
    until(lambda: int(machine.sh("df --output=avail -B1 /var/lib/docker | tail -n 1")) > free // 2)
    # This snapshot is tagged as complete, but its content is invalid.
    lab.book("restore", "--yes", "--snapshot", other, "--of", "other").refused(3, "swarmbook explain snapshot-damaged")
    assert checksums(lab) == before
    restic(lab, "forget", other)


def test_a_backup_succeeds_during_schema_changes(lab: Lab) -> None:
    ensure_backup(lab)
    running, number = lab.start("backup", "--verify"), 0
    while running.process.poll() is None:
        number += 1
        sql = f"CREATE DATABASE d{number}; CREATE TABLE d{number}.t (id INT PRIMARY KEY); DROP DATABASE IF EXISTS d{number - 1}"
        on_member(lab, "b1", sql)
    on_member(lab, "b1", f"DROP DATABASE IF EXISTS d{number}")
    running.wait().expect(0)


def test_a_backup_that_fails_leaves_no_snapshot(lab: Lab) -> None:
    ensure_backup(lab)
    before = len(snapshots(lab))
    lab.machine("b2").sh(f"chmod 000 {DATA}/data/app/kept.ibd")
    try:
        lab.book("backup").refused(3, "kept.ibd", "swarmbook explain backup-failed")
    finally:
        lab.machine("b2").sh(f"chmod 660 {DATA}/data/app/kept.ibd")
    assert len(snapshots(lab)) == before
    assert not list((repository(lab) / "locks").iterdir()), "restic left a lock behind"


def test_backup_reports_a_repository_that_another_restic_has_locked(lab: Lab) -> None:
    """A restic backup that waits for its input holds a shared lock. Pruning needs an exclusive lock."""
    ensure_backup(lab)
    words = ["restic", "-r", str(repository(lab)), "--password-file", str(lab.folder / "secrets" / "backup-password")]
    other_restic = subprocess.Popen([*words, "backup", "--stdin"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
    try:
        until(lambda: list((repository(lab) / "locks").iterdir()))
        # The backup itself can proceed, but forget and check cannot.
        lab.book("backup", backup_timeout=60).refused(3, "swarmbook explain repository-locked")
    finally:
        other_restic.kill()
        other_restic.communicate()
    lab.book("backup").expect(0)


def test_a_damaged_snapshot_does_not_touch_the_database(lab: Lab) -> None:
    ensure_backup(lab)
    before = checksums(lab)
    # Damage every pack, because the latest snapshot may share any of them with earlier snapshots.
    original = {path: path.read_bytes() for path in (repository(lab) / "data").rglob("*") if path.is_file()}
    for path, content in original.items():
        path.chmod(0o600)
        path.write_bytes(content[: len(content) // 2])
    try:
        lab.book("restore", "--yes", "--snapshot", "latest").refused(3, "swarmbook explain snapshot-damaged")
    finally:
        for path, content in original.items():
            path.write_bytes(content)
    assert checksums(lab) == before
    lab.machine("b1").sh(f"test ! -e {DATA}/restore.new")


def test_restore_reports_a_damaged_repository(lab: Lab) -> None:
    ensure_backup(lab)
    config = repository(lab) / "config"
    original = config.read_bytes()
    config.chmod(0o600)
    config.write_bytes(b"no config at all, of whatever length it may be" * 4)
    try:
        lab.book("restore", "--yes", "--snapshot", "latest").refused(3, "swarmbook explain repository-failed")
    finally:
        config.write_bytes(original)


def test_a_restore_into_a_cluster_without_members_needs_no_confirmation(lab: Lab) -> None:
    """The cluster is destroyed and rebuilt up to the overlay network, so the restore replaces no data."""
    ensure_backup(lab)
    before = checksums(lab)
    lab.book("backup").expect(0)
    lab.book("destroy", "--yes").expect(0)
    lab.book("run", "--from", "03", "--to", "06").expect(0)
    lab.book("restore").expect(0, "27 restore", "08 verify_galera")
    assert checksums(lab) == before
    lab.book("run", "--from", "07").expect(0)
    assert not changes(lab)


def test_a_killed_restore_continues_when_it_is_run_again(lab: Lab) -> None:
    """The restore is killed during the download, after the old data is set aside, and during the bootstrap."""
    ensure_backup(lab)
    lab.book("backup").expect(0)
    before, machine = checksums(lab), lab.machine("b1")
    ask(lab, NODES[1], "DROP TABLE app.kept")
    aside = int(machine.sh(f"ls {DATA} | grep -c replaced- || true"))

    def succeeds(test: str) -> bool:
        return machine.try_sh(test)[0] == 0

    for moment in (
        f"test -e {DATA}/restore.new",
        f'test "$(ls {DATA} | grep -c replaced-)" -gt {aside}',
        "docker ps -q --filter name=galera_b1 | grep .",
    ):
        running = lab.start("restore", "--yes", "--snapshot", "latest")
        running.until(partial(succeeds, moment))
        assert running.send(signal.SIGKILL).code == -signal.SIGKILL
        until(lambda: not lab.kernels(), why=lambda: f"kernels left behind: {lab.kernels()}")
    lab.book("restore", "--yes", "--snapshot", "latest").expect(0, "08 verify_galera")
    assert checksums(lab) == before
    machine.sh(f"test ! -e {DATA}/restore.new")
    lab.book("run", "--from", "07").expect(0)
    assert not changes(lab)


def public_tables(folder: Path) -> dict[str, str]:
    """Return the SQL of MySQL's "world" and of TPC-H by name, from Debian's package of MariaDB test data."""
    subprocess.run(["apt-get", "download", "-qq", "mariadb-test-data"], cwd=folder, check=True, capture_output=True)
    (package,) = folder.glob("*.deb")
    subprocess.run(["dpkg-deb", "-x", package, folder / "in"], check=True)
    made = folder / "in/usr/share/mysql/mysql-test/include"
    names = {"world": ("world_schema.inc", "world.inc"), "tpch": ("dbt3_s001.inc",)}
    return {name: "".join((made / file).read_text("latin-1") for file in files) for name, files in names.items()}


def test_sample_databases_are_restored_to_the_point_before_a_mistake(lab: Lab, tmp_path: Path) -> None:
    lab.ensure_built()
    into = "docker exec -i $(docker ps -q --filter name=galera_b1) mariadb --default-character-set=latin1"
    for name, sql in public_tables(tmp_path).items():
        lab.ssh("b1", into, input=f"CREATE DATABASE {name}; USE {name};\n{sql}").expect(0)
    # Drop this table, because it has no primary key and would make notebook 08 fail.
    on_member(lab, "b1", "DROP TABLE tpch.time_statistics")
    listed = "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE table_schema IN ('world', 'tpch')"
    names = sorted(on_member(lab, "b1", listed).split())
    assert len(names) == 11, names

    def sums() -> set[str]:
        return {on_member(lab, node, f"CHECKSUM TABLE {', '.join(names)}") for node in NODES}

    lab.book("backup").expect(0)
    on_member(lab, "b1", "UPDATE world.City SET Population = Population + 1 WHERE Country = 'NLD'")
    until(lambda: in_sync(lab))
    (before,), good = sums(), gtid(lab)
    on_member(lab, "b2", "UPDATE world.City SET Population = 0")
    on_member(lab, "b2", "DROP DATABASE tpch")
    lab.book("archive").expect(0)
    lab.book("restore", "--yes", "--to", good).expect(0, "08 verify_galera")
    assert sums() == {before}


@contextlib.contextmanager
def systemd_container(lab: Lab, unit: str) -> Iterator[Callable[[str], str]]:
    """Run systemd in a container, and give one of its services this computer's files and network."""
    template = lab.machine("b1").inspect()
    network = f"swarmbook-{lab.name}"
    subprocess.run(["ip", "netns", "attach", network, str(os.getpid())], check=True)
    made = None
    try:
        made = lab.docker.containers.run(
            template["Config"]["Image"],
            entrypoint="/sbin/init",
            detach=True,
            cap_add=template["HostConfig"]["CapAdd"],
            security_opt=template["HostConfig"]["SecurityOpt"],
            cgroupns="private",
            environment={"SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE": "1"},
            tmpfs={"/run": "", "/run/lock": "", "/tmp": ""},
            volumes={"/": {"bind": "/host", "mode": "rw"}},
        )

        def sh(script: str) -> str:
            code, output = made.exec_run(["sh", "-ec", script])
            assert code == 0, output.decode()
            return str(output.decode())

        until(lambda: made.exec_run(["systemctl", "is-active", "timers.target"])[0] == 0)
        here = f"[Service]\\nRootDirectory=/host\\nNetworkNamespacePath=/host/run/netns/{network}\\n"
        folder = f"/etc/systemd/system/{unit}.service.d"
        sh(f"mkdir {folder}; printf '{here}' > {folder}/here.conf")
        yield sh
    finally:
        if made is not None:
            made.remove(force=True)
        subprocess.run(["ip", "netns", "delete", network], check=True)


def test_a_systemd_timer_archives_the_binary_logs_every_minute(lab: Lab) -> None:
    ensure_backup(lab)
    lab.book("backup").expect(0)
    lab.book("schedule", "--what", "archive", "--out", str(lab.home / "units")).expect(0, "daemon-reload")
    segments_before, unit = len(archived(lab)), f"swarmbook-archive-{lab.name}"
    with systemd_container(lab, unit) as sh:
        sh(f"cp /host{lab.home}/units/* /etc/systemd/system; systemctl daemon-reload; systemctl start {unit}.timer")

        def two_more_segments() -> bool:
            ask(lab, NODES[0], "INSERT INTO app.kept (v) VALUES ('meanwhile')")
            return len(archived(lab)) >= segments_before + 2

        until(two_more_segments, pause=1, why=lambda: sh(f"journalctl -u {unit} | tail -n 40"))
