"""A cluster backs up, archives and pages with no swarmbook process running, and is rebuilt from its kit and repository."""

from __future__ import annotations

import contextlib
import json
import os
import secrets
import shutil
import subprocess
import time
from types import SimpleNamespace

import pytest

from swarmbook.base.secrets import Secret
from swarmbook.components.backup.restic import Restic
from swarmbook.model.pitr import reaches_of

from .conftest import Lab, free_ports, until
from .receivers import mail_server, outside_address, server, webhook_server
from .writer import Writer, ask

NODES = ["p1", "p2", "p3"]
WRITER = 3307
PASSWORD = secrets.token_hex(12)


@pytest.fixture(scope="module")
def outside(docker_engine, tmp_path_factory):
    folder = tmp_path_factory.mktemp("outside")
    (folder / "login").write_text(f"nodes:{PASSWORD}\n")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "colleague"], check=True)
    with contextlib.ExitStack() as stack:
        address, (port,) = stack.enter_context(outside_address(docker_engine)), free_ports(1)
        command = [
            "rclone",
            "serve",
            "restic",
            "--append-only",
            "--cache-objects=false",
            f"--addr={address}:{port}",
            folder,
        ]
        env = {**os.environ, "RCLONE_USER": "nodes", "RCLONE_PASS": PASSWORD}
        stack.enter_context(server(command, address, port, folder / "log", env))
        mail, hooks = stack.enter_context(mail_server(address)), stack.enter_context(webhook_server(address))
        yield SimpleNamespace(folder=folder, url=f"rest:http://{address}:{port}/repository/", mail=mail, hooks=hooks)


@pytest.fixture(scope="module")
def lab(outside, make_lab):
    return make_lab(
        NODES, lab_disk_gb=8, with_endpoint=True, endpoint_writer_port=WRITER, mariadb_binlog_days=1,
        with_backups=True, archive_seconds=10, backup_repository=str(outside.folder / "repository"),
        backup_node_repository=outside.url, backup_node_login=f"file:{outside.folder / 'login'}",
        with_watch=True, watch_interval=5, watch_alert_for=5, alert_email=["ops@example.com"],
        alert_smtp=outside.mail.at, alert_smtp_tls=False, alert_webhook=f"http://{outside.hooks.at}/page",
        alert_heartbeat=f"http://{outside.hooks.at}/heartbeat",
    )  # fmt: skip


def repository(lab):
    return Restic(lab.params["backup_repository"], Secret("password", lab.secret("backup-password")), 120)


def archived(lab):
    """Wait for a segment that covers everything committed so far."""
    now = time.time() + 1

    def covering():
        found = repository(lab).contents()
        reach = reaches_of(found.snapshots, found.pieces, f"{lab.name}/galera")[-1]
        return not reach.gap and next((one for one in reach.pieces if one.until and one.until.timestamp() > now), None)

    return until(covering, pause=3, why="no scheduler archives the binary logs")


def changes(plan):
    return [change for step in plan.json["steps"] for change in step["changes"]]


def alerts_at(outside, path):
    bodies = [body for at, body in outside.hooks.received if at == path]
    return [alert["labels"] for body in bodies for alert in body["alerts"] if alert["status"] == "firing"]


def test_the_nodes_back_up_and_archive_but_cannot_delete(lab, outside):
    lab.need()
    backup = repository(lab).contents().snapshots[0]
    assert backup.complete and archived(lab).scheduled
    assert not changes(lab.book("plan", "--only", "11", "--json"))
    curl = f'curl -s -o /dev/null -w %{{http_code}} -X DELETE -u "$(cat /run/secrets/login)" {outside.url[5:]}snapshots/{backup.id}'
    assert lab.machine("p1").sh(f"docker exec $(docker ps -q --filter name=galera-backup_p1) sh -c '{curl}'") == "403"
    assert not [
        file for file in (lab.home / "runs").rglob("*") if file.is_file() and PASSWORD.encode() in file.read_bytes()
    ]


def test_a_test_alert_is_delivered_or_reported(lab, outside):
    lab.need()
    lab.book("alerts", "--test").expect(0, "email receiver", "webhook receiver", "heartbeat receiver")
    assert f"[firing] {lab.name}: TestAlert" in [message["Subject"] for message in outside.mail.received]
    assert "TestAlert" in [labels["alertname"] for labels in alerts_at(outside, "/page")]
    until(lambda: "Heartbeat" in [labels["alertname"] for labels in alerts_at(outside, "/heartbeat")])
    outside.hooks.status = 403
    try:
        lab.book("alerts", "--test").expect(1, "403")
    finally:
        outside.hooks.status = 200


@pytest.mark.long
def test_a_dropped_table_is_restored_beside_the_live_database(lab):
    lab.need()
    for statement in (
        "CREATE OR REPLACE TABLE orders (id INT PRIMARY KEY)",
        "INSERT INTO orders VALUES (1), (2)",
        "DROP TABLE orders",
    ):
        ask(lab, "p1", statement, at=WRITER)
    archived(lab)
    (found,) = lab.book("find-statement", "DROP TABLE orders", "--json").expect(0).json
    lab.book("restore", "--only", "app.orders", "--into", "app").refused(2, "already exists")
    with Writer(lab, NODES, WRITER) as writer:
        lab.book("restore", "--only", "app.orders", "--to", found["before"]).expect(0)
    assert writer.acknowledged and not writer.lost_twice
    query = "docker exec $(docker ps -q --filter name=galera_p2) mariadb -N -e 'SELECT id FROM app_restored.orders'"
    assert lab.machine("p2").sh(query).split() == ["1", "2"]


@pytest.mark.long
def test_the_operator_tests_a_scheduled_backup_and_takes_no_new_one(lab):
    lab.need()
    before = repository(lab).contents().snapshots
    lab.book("backup", "--maintain", "--verify").expect(0)
    assert repository(lab).contents().snapshots == before


@pytest.mark.long
def test_a_colleague_operates_the_cluster_from_a_kit(lab, outside, tmp_path):
    lab.need()
    lab.book("export-kit", "--to", str(outside.folder / "colleague.pub"), "--out", str(tmp_path / "kit")).expect(0)
    (home := tmp_path / "home").mkdir()
    env = {"SWARMBOOK_HOME": str(home), "HOME": str(home)}
    lab.swarmbook("import-kit", str(tmp_path / "kit"), "-i", str(outside.folder / "colleague"), env=env).expect(0)
    file = str(home / "params" / f"{lab.name}.yaml")
    # A lab's machines belong to the directory that created them, so notebook 01 is left out.
    assert not changes(lab.swarmbook("plan", file, "--from", "02", "--json", env=env))
    lab.swarmbook("switch-writer", file, "p2", env=env).expect(0)


def lose(lab, outside, victim):
    """Kill a node, and expect a page. Return the other nodes."""
    outside.hooks.received.clear()
    outside.mail.received.clear()
    lab.docker.api.kill(lab.machine(victim).container)
    until(lambda: any(labels["severity"] == "page" for labels in alerts_at(outside, "/page")), pause=1, why="no page")
    until(lambda: any("[firing]" in message["Subject"] for message in outside.mail.received), why="no email")
    return [node for node in NODES if node != victim]


@pytest.mark.long
def test_losing_the_node_that_sends_alerts_still_pages(lab, outside):
    lab.need()
    lose(
        lab,
        outside,
        next(node for node in NODES if lab.machine(node).sh("docker ps -q --filter name=watch_prometheus")),
    )
    lab.book("run").expect(0)
    until(lambda: lab.book("alerts").code == 0, pause=2)


def test_a_lost_node_pages_and_a_lost_cluster_is_recovered(lab, outside, tmp_path, make_lab):
    lab.need()
    kit, key = str(tmp_path / "kit"), str(outside.folder / "colleague")
    lab.book("export-kit", "--to", f"{key}.pub", "--out", kit).expect(0)
    archiver = archived(lab).member
    survivors = lose(lab, outside, archiver.partition("-")[2])
    with Writer(lab, survivors, WRITER) as journal:
        until(lambda: len(journal.acknowledged) >= 20)
    assert archived(lab).member != archiver
    certain = set(journal.acknowledged)
    # Commits continue until the machines die. Those after the last archive run may be lost, but only from the end.
    later = []
    for number in range(10**6, 10**6 + 30):
        ask(lab, survivors[0], "INSERT INTO rows_written VALUES (%s)", number, at=WRITER)
        later.append((number, ask(lab, survivors[0], "SELECT @@gtid_binlog_pos", at=WRITER)[0][0]))
        if number == 10**6 + 9:
            archived(lab)
    for node in survivors:
        lab.docker.api.kill(lab.machine(node).container)
    password, ca = lab.secret("galera-password"), lab.ca("database").read_bytes()
    lab.book("cancel", "--yes").expect(0, "cannot be read")
    shutil.rmtree(lab.home / "runs")
    (outside.folder / "login").unlink()

    new: Lab = make_lab(NODES)
    for folder in ("notebooks", "params"):
        shutil.rmtree(new.home / folder)
    new.swarmbook("restore-kit", kit, "-i", key, "--as", new.name, "--yes", env={"HOME": str(new.home)}).expect(
        0, "recovery time"
    )
    assert (new.secret("galera-password"), new.ca("database").read_bytes()) == (password, ca)
    rows = {row[0] for row in ask(new, "p1", "SELECT number FROM rows_written", at=WRITER)}
    assert certain <= rows
    new.swarmbook("audit", str(new.runs[-1])).expect(0)
    ledger = (new.runs[-1] / "ledger.jsonl").read_text()
    (recorded,) = [json.loads(line)["seen"] for line in ledger.splitlines() if '"name":"last commit recovered"' in line]
    last = int(recorded.split(",")[0].rpartition("-")[2])
    assert {number for number, gtid in later if int(gtid.rpartition("-")[2]) <= last} == {
        row for row in rows if row >= 10**6
    }
    assert later[9][0] in rows
