"""Divergence between members: the objects that applications create, evictions by Galera, and findings of `verify`."""

import json
from collections.abc import Callable

import pymysql
import pytest

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.galera import digests
from swarmbook.components.galera.comparison import compare_contents
from swarmbook.params import load_params
from swarmbook.record.reader import read_record
from swarmbook.state.cluster import Cluster

from .conftest import Lab, until
from .writer import SQL, Writer, ask, create_unreplicated

pytestmark = pytest.mark.long
NODES = ["d1", "d2", "d3"]
MEMBER = "$(docker ps -q --filter name=galera_d)"
FOLDER = "/var/lib/docker/volumes/galera-data/_data"
#: Seconds within which an evicted member must serve again.
REJOIN_S = 300


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, swarm_managers=3, lab_disk_gb=3, mariadb_port=SQL, mariadb_binlog_days=1, wait_timeout=240)


def as_root(lab: Lab, node: str, query: str) -> str:
    """Run statements on a member once it has caught up; return the output or the error."""
    return lab.machine(node).try_sh(f'docker exec {MEMBER} mariadb -N app -e "SET wsrep_sync_wait = 7; {query}"')[1]


def only_on(lab: Lab, node: str, query: str) -> None:
    """Change one member without replicating the change."""
    assert as_root(lab, node, f"DO 1; SET wsrep_on = OFF, sql_log_bin = OFF; {query}") == ""


def containers(lab: Lab) -> list[str]:
    return [lab.machine(node).sh(f"echo {MEMBER}") for node in NODES]


def test_the_application_creates_triggers_and_functions_on_every_member(lab: Lab) -> None:
    lab.ensure_built()
    before = containers(lab)
    for statement in (
        "CREATE TABLE doubled (id INT PRIMARY KEY, n INT)",
        "CREATE FUNCTION twice(n INT) RETURNS INT RETURN 2 * n",
        "CREATE TRIGGER doubling BEFORE INSERT ON doubled FOR EACH ROW SET NEW.n = twice(NEW.id)",
        "CREATE EVENT daily ON SCHEDULE EVERY 1 DAY DO DO 1",
        "DROP TABLE IF EXISTS absent",
    ):
        ask(lab, "d1", statement)
    for statement in ("CREATE TABLE doubled (id INT PRIMARY KEY)", "DROP TABLE absent", "CREATE DATABASE forbidden"):
        with pytest.raises(pymysql.MySQLError):
            ask(lab, "d1", statement)
    for number, node in enumerate(NODES, 1):
        assert as_root(lab, node, f"INSERT INTO doubled (id) VALUES ({number}); SELECT MAX(n) FROM doubled") == str(
            2 * number
        )
    assert containers(lab) == before, "no member was evicted"


def test_a_table_from_an_outer_join_is_equal_on_every_member(lab):
    lab.ensure_built()
    ask(lab, "d1", "CREATE TABLE parts (id INT PRIMARY KEY, n INT NOT NULL) ENGINE=MyISAM")
    ask(lab, "d1", "INSERT DELAYED INTO parts VALUES (1, 1)")
    ask(
        lab,
        "d1",
        "CREATE TABLE joined (PRIMARY KEY (id)) SELECT a.id, b.n FROM parts a LEFT JOIN parts b ON a.n = b.id",
    )
    assert {"DEFAULT NULL" in as_root(lab, node, "SHOW CREATE TABLE joined") for node in NODES} == {True, False}

    def digest(node):
        return json.loads(lab.machine(node).sh(f"docker exec {MEMBER} curl -s 127.0.0.1:9200/schema"))["digests"]

    def has_read(node):
        buckets = " ".join(f"127.0.0.1:9200/schema/{number}" for number in digest(node))
        return buckets and "app.joined" in lab.machine(node).sh(f"docker exec {MEMBER} curl -s {buckets}")

    until(lambda: all(map(has_read, NODES)))
    assert digest("d1") == digest("d2") == digest("d3")
    lab.book("verify", "--only", "08").expect(0)


def test_verify_names_the_member_and_the_object_that_differ(lab: Lab) -> None:
    lab.ensure_built()
    ask(lab, "d1", "CREATE TABLE compared (id INT PRIMARY KEY, n INT)")
    ask(lab, "d1", "INSERT INTO compared VALUES (1, 1)")
    only_on(lab, "d2", "CREATE INDEX extra ON compared (n)")
    only_on(lab, "d3", "UPDATE compared SET n = 2")
    try:
        with Writer(lab, NODES):
            done = lab.book("verify", "--deep")
    finally:
        only_on(lab, "d2", "DROP INDEX extra ON compared")
        only_on(lab, "d3", "UPDATE compared SET n = 1")
    done.refused(1, "swarmbook explain members-differ", "table app.compared differs")
    assert failed(lab) == {("d2", "schema"), ("d3", "table contents")}


def test_tables_that_are_read_in_batches_are_all_compared(lab: Lab, monkeypatch) -> None:
    lab.ensure_built()
    monkeypatch.setattr(digests, "_TABLES_PER_SNAPSHOT", 3)
    tables = {f"batched{number}" for number in range(6)}
    for table in tables:
        ask(lab, "d1", f"CREATE TABLE {table} (id INT PRIMARY KEY)")
    only_on(lab, "d2", "INSERT INTO batched0 VALUES (1)")
    try:
        with Book("", load_params(lab.home / lab.file()), cluster=Cluster(lab.name, lab.home)) as book:
            readings, checks = digests.read_contents(digests.members_of(book), (), 600), compare_contents(book)
    finally:
        only_on(lab, "d2", "DELETE FROM batched0")
    for reading in readings.values():
        assert {f"table app.{table}" for table in tables} <= set(reading.digests)
        assert reading.ddl_count_before == reading.ddl_count_after is not None
    assert [(check.host, check.code) for check in checks if not check.ok] == [("d2", Code.MEMBERS_DIFFER)]


def failed(lab: Lab) -> set[tuple[str, str]]:
    """Return the node and name of each failed check of the last run."""
    return {(check.host, check.name) for _, check in read_record(lab.runs[-1]).checks if not check.ok}


def test_deep_verification_raises_no_false_alarm_under_write_load(lab: Lab) -> None:
    lab.ensure_built()
    with Writer(lab, NODES) as writer:
        for _ in range(3):
            before = len(writer.acknowledged)
            lab.book("verify", "--deep").expect(0)
            assert len(writer.acknowledged) > before
    assert not writer.lost_twice


def test_a_member_that_cannot_apply_a_schema_change_resynchronizes(lab: Lab) -> None:
    lab.ensure_built()
    ask(lab, "d1", "CREATE TABLE altered (id INT PRIMARY KEY)")
    only_on(lab, "d3", "ALTER TABLE altered ADD added INT")
    lab.book("verify").refused(1, "table app.altered differs")
    ask(lab, "d1", "ALTER TABLE altered ADD added BIGINT")
    until(lambda: "bigint" in as_root(lab, "d3", "SHOW CREATE TABLE altered"), timeout=REJOIN_S, pause=1)
    until(
        lambda: {row.get("galera") for row in lab.book("status", "--json").json} == {"Synced, Primary"},
        timeout=REJOIN_S,
    )
    lab.machine("d3").sh(f"rm {FOLDER}/evicted")
    lab.book("verify", "--deep").expect(0)


def test_the_documented_commands_resynchronize_a_member(lab: Lab) -> None:
    lab.ensure_built()
    only_on(lab, "d3", "CREATE TABLE stray (id INT PRIMARY KEY)")
    lab.machine("d3").sh(f"cd {FOLDER}; docker stop {MEMBER} && mv data forked-$(date -u +%Y%m%dT%H%M%SZ)")
    until(lambda: as_root(lab, "d3", "SHOW TABLES LIKE 'stray'") == "", timeout=REJOIN_S, pause=1)
    until(
        lambda: {row.get("galera") for row in lab.book("status", "--json").json} == {"Synced, Primary"},
        timeout=REJOIN_S,
    )
    lab.machine("d3").sh(f"rm -r {FOLDER}/forked-*")
    lab.book("verify").expect(0)


def test_verify_names_a_system_versioned_table_that_is_not_replicated(lab: Lab) -> None:
    lab.ensure_built()
    create_unreplicated(lab, "versioned", "(id INT PRIMARY KEY) ENGINE=MyISAM")
    ask(lab, "d1", "ALTER TABLE versioned ADD SYSTEM VERSIONING")
    try:
        lab.book("verify").refused(1, "app.versioned (MyISAM)")
    finally:
        ask(lab, "d1", "DROP TABLE versioned")


def test_a_diverged_data_directory_fails_verify_until_it_is_deleted(lab: Lab) -> None:
    lab.ensure_built()
    path = f"{FOLDER}/forked-20261226T102000Z"
    lab.machine("d2").sh(f"mkdir {path}")
    try:
        lab.book("verify").refused(1, path, "swarmbook explain diverged-data")
        assert failed(lab) == {("d2", "diverged data directories")}
    finally:
        lab.book("set-aside", "--delete", "d2/forked-20261226T102000Z", "--yes").expect(0)
    lab.book("verify").expect(0)
