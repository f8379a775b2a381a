"""Scheduled backups and alerts keep working through maintenance, a full repository and a strict mail server."""

import os
import secrets
import signal
import ssl
import subprocess

import pytest

from .conftest import until
from .production import WRITER, archived, outside_servers, parameters, repository
from .writer import ask

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def outside(docker_engine, tmp_path_factory):
    folder = tmp_path_factory.mktemp("outside")
    (disk := folder / "repository").mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", disk], check=True)
    try:
        with outside_servers(docker_engine, folder) as servers:
            yield servers
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


@pytest.fixture(scope="module")
def lab(outside, make_lab):
    return make_lab(["u1", "u2", "u3"], **{**parameters(outside), "archive_seconds": 5})


def insert(lab, size=1):
    ask(lab, "u2", "CREATE TABLE IF NOT EXISTS kept (id INT PRIMARY KEY, filler LONGTEXT)", at=WRITER)
    ask(lab, "u2", "INSERT INTO kept VALUES (%s, REPEAT('x', %s))", secrets.randbits(31), size, at=WRITER)


def assert_restorable(lab):
    """Restore the table from the archive, and compare it with the live table."""
    ((last,),) = ask(lab, "u2", "SELECT @@gtid_binlog_pos", at=WRITER)
    archived(lab)
    copy = f"copy_{secrets.token_hex(4)}"
    lab.book("restore", "--only", "app.kept", "--into", copy, "--to", last).expect(0)
    query = "docker exec $(docker ps -q --filter name=galera_u2) mariadb -N -e 'SELECT id, MD5(filler) FROM {}.kept'"
    assert lab.machine("u2").sh(query.format(copy)) == lab.machine("u2").sh(query.format("app")) != ""


def schedulers(lab):
    return sorted(lab.machine("u2").sh("docker stack services --format '{{.Name}}' galera_backup").split())


def test_a_full_repository_is_reported_and_loses_nothing(lab, outside):
    lab.ensure_built()
    disk = outside.folder / "repository"
    with (disk / "filler").open("wb", buffering=0) as filler, pytest.raises(OSError, match="No space"):
        while True:
            filler.write(bytes(1 << 20))
    try:
        insert(lab)
        lab.book("backup").refused(3, "disk may be full", "no space left")
        until(lambda: "disk may be full" in lab.book("run", "--only", "11", wait_timeout=60).output, timeout=600)
        until(lambda: "Scheduled backups are failing" in lab.book("status").output, pause=5, timeout=600)
        unmet = lab.book("verify", "--production", "--quiet").output.partition("unmet: ")[2].split()
        assert {"backup", "archive", "schedule"} <= {name.rstrip(",;") for name in unmet}
        until(lambda: any("BackupFailing" in mail["Subject"] for mail in outside.mail.received), pause=2, timeout=600)
    finally:
        os.unlink(disk / "filler")
    lab.book("run", "--only", "11").expect(0)
    assert_restorable(lab)


def test_an_unreachable_repository_is_reported(lab, outside):
    lab.ensure_built()
    wrong = outside.url.rpartition(":")[0] + ":9/repository/"
    lab.book("run", "--only", "11", backup_node_repository=wrong, wait_timeout=60).refused(3, "connection refused")
    lab.book("run", "--only", "11").expect(0)
    archived(lab)


def test_mail_is_sent_with_a_login_to_a_trusted_server_only(lab, outside, tmp_path):
    lab.ensure_built()
    certificate, key, password = tmp_path / "mail.pem", tmp_path / "mail.key", secrets.token_hex(12)
    address = outside.mail.at.partition(":")[0]
    options = f"req -x509 -newkey rsa:2048 -nodes -subj /CN=mail -addext subjectAltName=IP:{address}".split()
    subprocess.run(["openssl", *options, "-out", certificate, "-keyout", key], check=True, capture_output=True)
    (tmp_path / "password").write_text(password)
    lab.params |= {
        "alert_smtp": f"alerts@{outside.mail.at}", "alert_smtp_password": f"file:{tmp_path / 'password'}",
        "alert_smtp_tls": True,
    }  # fmt: skip
    lab.book("run", "--only", "24").expect(0)
    lab.book("alerts", "--test").expect(1, "STARTTLS")
    outside.mail.tls, outside.mail.login = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ["alerts", "another password"]
    outside.mail.tls.load_cert_chain(certificate, key)
    lab.book("alerts", "--test").expect(1, "unknown authority")
    lab.params["alert_ca_file"] = str(certificate)
    lab.book("run", "--only", "24").expect(0)
    lab.book("alerts", "--test").expect(1, "535")
    outside.mail.login[1] = password
    lab.book("alerts", "--test").expect(0)
    assert f"[firing] {lab.name}: TestAlert" in [message["Subject"] for message in outside.mail.received]


def test_a_scheduler_merges_its_segments(lab):
    lab.ensure_built()

    # Enough data to cause a merge. Without a limit, a slow merge would leave more data than the test can restore.
    sizes = iter([12 << 20] * 24)

    def merged():
        insert(lab, next(sizes, 1))
        return [segment for segment in repository(lab).contents().segments if segment.merged]

    # A scheduler merges only an unbroken series of its own segments. On a busy computer, the others step in for it.
    scale_others = "docker service scale galera_backup_u2={0} galera_backup_u3={0} >/dev/null"
    lab.machine("u2").sh(scale_others.format(0))
    try:
        assert until(merged, pause=1, timeout=600)[0].scheduled
    finally:
        lab.machine("u2").sh(scale_others.format(1))
    assert_restorable(lab)
    ask(lab, "u2", "DELETE FROM kept", at=WRITER)


def test_binary_logs_are_purged_by_size_only_after_they_are_archived(lab, outside):
    lab.ensure_built()

    def on_members(script):
        return [int(float(lab.machine(node).sh(script))) for node in lab.params["nodes"]]

    def logged_mb():
        return on_members(
            "du -cb /var/lib/docker/volumes/galera-data/_data/data/binlog.0* | awk 'END {print $1 / 2^20}'"
        )

    excess = "awk '{print $2}' /etc/swarmbook/metrics-galera_backup/binlog.prom"
    lab.params["mariadb_binlog_max_mb"] = 128
    lab.book("run", "--only", "11").expect(0)
    outside.repository.send_signal(signal.SIGSTOP)
    try:
        for _ in range(12):
            insert(lab, 12 << 20)
        until(lambda: min(on_members(excess)) > 0, pause=2)
        assert min(logged_mb()) >= 144
    finally:
        outside.repository.send_signal(signal.SIGCONT)
    until(lambda: max(logged_mb()) <= 128 and not any(on_members(excess)), pause=2)
    assert_restorable(lab)
    ask(lab, "u2", "TRUNCATE kept", at=WRITER)


def test_the_schedule_survives_new_secrets(lab):
    lab.ensure_built()
    for _ in ("add the new CA", "revoke the old CA"):
        lab.book("rotate", "database", "--yes").expect(0)
        insert(lab)
        archived(lab)
    assert_restorable(lab)


def test_backup_schedulers_adapt_when_the_nodes_change(lab):
    lab.ensure_built()
    insert(lab)
    lab.book("replace", "u3", "--yes").expect(0)
    insert(lab)
    lab.params["nodes"] = ["u2", "u3", "u4"]
    lab.book("scale", "--yes").expect(0)
    assert schedulers(lab) == [f"galera_backup_{node}" for node in lab.params["nodes"]]
    insert(lab)
    assert_restorable(lab)
    lab.book("run").expect(0)
    assert lab.summary()["changes"] == 0


def test_a_scheduler_restores_a_backup_in_its_container(lab):
    """The scheduler waits half an hour before its first test restore, so this test starts the restore directly."""
    lab.ensure_built()
    program = """
from swarmbook.components.backup.scheduler import *
schedule = Schedule(**json.loads(os.environ["SCHEDULE"]))
login, password = (Secret(name, Path("/run/secrets", name).read_text()) for name in ("login", "password"))
os.environ.update(environment(schedule.repository, login.reveal()))
scheduler = Scheduler(schedule, login, password)
scheduler._test_restore([each for each in scheduler._restic.contents().snapshots if each.complete][-1])
"""
    lab.machine("u2").sh(f"docker exec $(docker ps -q --filter name=galera_backup_u2) python3 -c '{program}'")
    assert repository(lab).contents().proof_times
    published = "grep -q swarmbook_backup_last_proven_seconds /etc/swarmbook/metrics-*/archive.prom"
    until(lambda: lab.machine("u2").try_sh(published)[0] == 0, pause=2)


def test_a_full_restore_works_from_a_read_only_repository(lab, outside):
    lab.ensure_built()
    insert(lab)
    rows = ask(lab, "u2", "SELECT id FROM kept", at=WRITER)
    archived(lab)
    disk = outside.folder / "repository"
    until(lambda: subprocess.run(["mount", "-o", "remount,ro", disk], check=False).returncode == 0)
    try:
        lab.book("restore", "--to", "latest", "--yes").expect(0, "warning", "--only 11")
    finally:
        subprocess.run(["mount", "-o", "remount,rw", disk], check=True)
    assert ask(lab, "u2", "SELECT id FROM kept", at=WRITER) == rows
    until(lambda: lab.book("run", "--only", "11").code == 0, timeout=600)
