"""The checks and comparisons find the objects that an administrator or an earlier release has created. Needs no lab."""

# ruff: noqa: F811

import subprocess
from unittest.mock import Mock

import pytest

from swarmbook.components.backup.sample_digests import sample_probe
from swarmbook.components.backup.table_checks import table_report_probe
from swarmbook.components.galera import members, refused_grants, refused_objects
from swarmbook.components.galera.digests import _GENERATE_CHECKSUMS_SQL
from swarmbook.params import Params
from swarmbook.phases.backup import restore_test
from swarmbook.phases.restore.table_copy import Database, copy_tables
from swarmbook.ssh.channel import Output
from swarmbook.ssh.probe import read_facts

from .test_refusals import assert_refused, cluster, connect, run, running, series  # noqa: F401

VISITS = """SET foreign_key_checks = 0;
CREATE TABLE visit (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED, hour INT AS (HOUR(at)));
SET time_zone = '+09:00'; INSERT INTO visit (id, at) VALUES (1, '2026-03-02 03:00:00')"""
#: Gives the row the same time, and the day that it has in UTC.
RECOMPUTE = "SET time_zone = '+00:00'; DELETE FROM visit; INSERT INTO visit (id, at) VALUES (1, '2026-03-01 18:00:00')"


def shell(script, **_):
    result = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False)
    return Output(result.returncode, result.stdout, result.stderr)


def login(servers):
    return ["--no-defaults", f"--socket={servers.socket(1)}", "--skip-ssl"]


def client(servers, script, *options):
    command = [*servers.exec_prefix, "mariadb", *login(servers), "-N", "--raw", "--default-character-set=utf8mb4"]
    return subprocess.check_output([*command, *options], input=script, text=True)


def by_test_restore(servers):
    probe = sample_probe([*servers.exec_prefix, "mariadb", *login(servers)], "seed", 60)
    return probe.read(read_facts(shell(probe.command).stdout)).digests["test.visit"]


def by_deep_verify(servers):
    """The members of a cluster, and a standby and its source, are compared with these statements."""
    selection = f"SET @selected = '{b'table test.visit'.hex().upper()}'//"
    checksums = client(servers, selection + _GENERATE_CHECKSUMS_SQL, "--delimiter=//", "mysql")
    return client(servers, f"BEGIN// SAVEPOINT unlocked// {checksums}", "--delimiter=//").splitlines()[-1]


@pytest.mark.parametrize("digest", [by_test_restore, by_deep_verify])
def test_a_comparison_notices_another_value_in_a_stored_column(cluster, digest):
    with connect(cluster) as root:
        run(root, VISITS)
        before = digest(cluster)
        assert digest(cluster) == before
        run(root, RECOMPUTE)
    assert digest(cluster) != before


def test_a_test_restore_without_logs_notices_another_value_in_a_stored_column(cluster, monkeypatch):
    """The second member stands in for the restored server."""

    def ask(probe, **_):
        if probe is position:
            return Mock(position="unchanged")
        command = probe.command.replace("--user=root", f"--socket={cluster.socket(1)}")
        return probe.read(read_facts(shell(command).stdout))

    def compare():
        restored = ask(table_report_probe(container, restore_test.LOGIN))
        book = Mock(params=Params())
        return restore_test._compare_with_member(
            book, Mock(ask=ask), container, "", Mock(position="unchanged"), restored
        )[0]

    container = cluster.exec_prefix[-1]
    position = Mock()
    monkeypatch.setattr(restore_test, "member_position_probe", lambda *_: position)
    monkeypatch.setattr(restore_test, "_SERVER_CONTAINER", container)
    monkeypatch.setattr(restore_test, "LOGIN", [f"--socket={cluster.socket(2)}"])
    with connect(cluster) as root:
        run(root, VISITS)
        assert compare().ok
        run(root, f"SET wsrep_on = OFF; {RECOMPUTE}; SET wsrep_on = ON")
        assert compare().seen == "different: test.visit"
        run(root, "DROP TABLE visit")


def test_a_restored_table_has_the_stored_values_of_its_backup_or_is_refused(cluster):
    def copy():
        run(root, "CREATE OR REPLACE DATABASE rescue")
        source, target = (
            Database(Mock(run=shell), cluster.exec_prefix[-1], login(cluster), name, 60) for name in ("test", "rescue")
        )
        return copy_tables(source, target, ["visit"])

    with connect(cluster) as root:
        run(root, VISITS)
        assert copy() == "these tables differ from the backup: visit"
        run(root, RECOMPUTE)
        assert copy() == ""


@pytest.fixture
def _probes(cluster, monkeypatch):
    """Make the probes return their answers from the first member."""

    def answer(service, query, row):
        return members.query_probe(service, query, row).read({"rows": [*client(cluster, query).splitlines(), "whole"]})

    for module in (refused_objects, refused_grants):
        monkeypatch.setattr(module, "query_probe", answer)


@pytest.mark.usefixtures("_probes")
def test_the_named_accounts_and_programs_are_refused(cluster):
    with connect(cluster) as root:
        run(root, "CREATE TABLE mysql.log (n INT) ENGINE = Aria; RENAME TABLE mysql.log TO log")
    bodies = {
        "alters": "ALTER TABLE keyless ENGINE = MEMORY",
        "rotates": "CREATE TABLE log_new LIKE log",
        "shares": "GRANT SELECT ON test.* TO app@localhost",
    }
    with connect(cluster, "app") as session:
        run(session, "CREATE PROCEDURE allowed() CREATE TABLE report_new LIKE report")
        run(session, "CALL allowed()")
        for name, body in bodies.items():
            run(session, f"CREATE PROCEDURE {name}() {body}")
            assert_refused(session, f"CALL {name}()", "")
    assert refused_objects.refused_programs_probe("", ["other.keyless"]) == (
        "procedure test.alters",
        "procedure test.rotates",
    )
    assert refused_grants.refused_grantors_probe("") == ("account app@localhost", "procedure test.shares")
