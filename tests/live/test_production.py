"""Backups, archiving and paging run unattended, and a lost cluster is rebuilt from its kit and repository."""

import json
import shutil
import time

import pytest

from .conftest import Lab, until
from .production import PASSWORD, WRITER, archived, outside_servers, parameters, repository
from .writer import Writer, ask

pytestmark = pytest.mark.long
NODES = ["p1", "p2", "p3"]


@pytest.fixture(scope="module")
def outside(docker_engine, tmp_path_factory):
    with outside_servers(docker_engine, tmp_path_factory.mktemp("outside")) as servers:
        yield servers


@pytest.fixture(scope="module")
def lab(outside, make_lab):
    return make_lab(NODES, **parameters(outside))


def changes(plan):
    return [change for step in plan.json["steps"] for change in step["changes"]]


def alerts_at(outside, path):
    bodies = [body for at, body in outside.hooks.received if at == path]
    return [alert["labels"] for body in bodies for alert in body["alerts"] if alert["status"] == "firing"]


def test_a_new_cluster_sends_no_alert(lab, outside):
    """This test must come first, because the others inject faults."""
    lab.ensure_built()
    # Wait longer than Prometheus's warm-up of 40 s, plus the 30 s of EndpointDown.
    time.sleep(75)
    assert alerts_at(outside, "/heartbeat"), "notifications must be delivered"
    assert alerts_at(outside, "/page") == []
    assert lab.book("alerts", "--json").expect(0).json == []


def test_the_nodes_can_write_backups_and_archives_but_cannot_delete_them(lab, outside):
    lab.ensure_built()
    backup = repository(lab).contents().snapshots[0]
    assert backup.complete and archived(lab).scheduled
    assert not changes(lab.book("plan", "--only", "11", "--json"))
    curl = f'curl -s -o /dev/null -w %{{http_code}} -X DELETE -u "$(cat /run/secrets/login)" {outside.url[5:]}snapshots/{backup.id}'
    assert lab.machine("p1").sh(f"docker exec $(docker ps -q --filter name=galera_backup_p1) sh -c '{curl}'") == "403"
    assert not [
        file for file in (lab.home / "runs").rglob("*") if file.is_file() and PASSWORD.encode() in file.read_bytes()
    ]


def test_a_test_alert_is_delivered_or_its_failure_is_reported(lab, outside):
    lab.ensure_built()
    lab.book("alerts", "--test").expect(0, "email receiver", "webhook receiver", "heartbeat receiver")
    assert f"[firing] {lab.name}: TestAlert" in [message["Subject"] for message in outside.mail.received]
    assert "TestAlert" in [labels["alertname"] for labels in alerts_at(outside, "/page")]
    until(lambda: "Heartbeat" in [labels["alertname"] for labels in alerts_at(outside, "/heartbeat")])
    outside.hooks.status = 403
    try:
        lab.book("alerts", "--test").expect(1, "403")
    finally:
        outside.hooks.status = 200


def test_a_dropped_table_is_restored_beside_the_live_database(lab):
    lab.ensure_built()
    for statement in (
        "CREATE OR REPLACE TABLE orders (id INT PRIMARY KEY)",
        "INSERT INTO orders VALUES (1), (2)",
        "DROP TABLE orders",
    ):
        ask(lab, "p1", statement, at=WRITER)
    archived(lab)
    (found,) = lab.book("find-statement", "DROP TABLE orders", "--json").expect(0).json
    with Writer(lab, NODES, WRITER) as writer:
        lab.book("restore", "--only", "app.orders", "--to", found["before"]).expect(0)
    assert writer.acknowledged and not writer.lost_twice
    query = "docker exec $(docker ps -q --filter name=galera_p2) mariadb -N -e 'SELECT id FROM app_restored.orders'"
    assert lab.machine("p2").sh(query).split() == ["1", "2"]


def test_a_scheduled_backup_can_be_test_restored_without_taking_a_new_one(lab):
    lab.ensure_built()
    before = repository(lab).contents().snapshots
    lab.book("backup", "--maintain", "--verify").expect(0)
    assert repository(lab).contents().snapshots == before


def test_a_second_operator_can_manage_the_cluster_from_a_recovery_kit(lab, outside, tmp_path):
    lab.ensure_built()
    lab.book("export-kit", "--to", str(outside.folder / "colleague.pub"), "--out", str(tmp_path / "kit")).expect(0)
    (home := tmp_path / "home").mkdir()
    env = {"SWARMBOOK_HOME": str(home), "HOME": str(home)}
    lab.swarmbook("import-kit", str(tmp_path / "kit"), "-i", str(outside.folder / "colleague"), env=env).expect(0)
    file = str(home / "params" / f"{lab.name}.yaml")
    # Skip notebook 01, because only the project directory that created a lab's machines can manage them.
    assert not changes(lab.swarmbook("plan", file, "--from", "02", "--json", env=env))
    lab.swarmbook("switch-writer", file, "p2", env=env).expect(0)


def kill_node(lab, outside, victim):
    """Kill a node, and expect a page. Return the other nodes."""
    outside.hooks.received.clear()
    outside.mail.received.clear()
    lab.docker.api.kill(lab.machine(victim).container)
    until(lambda: any(labels["severity"] == "page" for labels in alerts_at(outside, "/page")), pause=1, why="no page")
    until(lambda: any("[firing]" in message["Subject"] for message in outside.mail.received), why="no email")
    assert not any(" PARAMS" in message.as_string() for message in outside.mail.received)
    return [node for node in NODES if node != victim]


def test_an_alert_is_still_sent_when_the_alertmanager_node_is_lost(lab, outside):
    lab.ensure_built()
    kill_node(
        lab,
        outside,
        next(node for node in NODES if lab.machine(node).sh("docker ps -q --filter name=watch_prometheus")),
    )
    lab.book("run").expect(0)
    until(lambda: lab.book("alerts").code == 0, pause=2)


def test_losing_a_node_raises_an_alert_and_a_lost_cluster_can_be_recovered(lab, outside, tmp_path, make_lab):
    lab.ensure_built()
    kit, key = str(tmp_path / "kit"), str(outside.folder / "colleague")
    lab.book("export-kit", "--to", f"{key}.pub", "--out", kit).expect(0)
    archiver = archived(lab).member
    survivors = kill_node(lab, outside, archiver.partition("-")[2])
    with Writer(lab, survivors, WRITER) as journal:
        until(lambda: len(journal.acknowledged) >= 20)
    assert archived(lab).member != archiver
    archived_rows = set(journal.acknowledged)
    # Commits continue until the machines die. Only the last commits, made after the last archive run, may be lost.
    later = []
    for number in range(10**6, 10**6 + 30):
        ask(lab, survivors[0], "INSERT INTO rows_written VALUES (%s)", number, at=WRITER)
        later.append((number, ask(lab, survivors[0], "SELECT @@gtid_binlog_pos", at=WRITER)[0][0]))
        if number == 10**6 + 9:
            archived(lab)
    for node in survivors:
        lab.docker.api.kill(lab.machine(node).container)
    password, ca = lab.secret("galera-password"), lab.ca("database").read_bytes()
    lab.book("cancel", "--yes").expect(0, "is kept as")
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
    assert archived_rows <= rows
    new.swarmbook("audit", str(new.runs[-1])).expect(0)
    ledger = (new.runs[-1] / "ledger.jsonl").read_text()
    (recorded,) = [json.loads(line)["seen"] for line in ledger.splitlines() if '"name":"last commit recovered"' in line]
    last = int(recorded.split(",")[0].rpartition("-")[2])
    assert {number for number, gtid in later if int(gtid.rpartition("-")[2]) <= last} == {
        row for row in rows if row >= 10**6
    }
    assert later[9][0] in rows
