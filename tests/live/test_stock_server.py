"""With mariadb_corrections: false, the members are stock servers, and the commands work or refuse. The tests run in order."""

import shlex

import pytest

from swarmbook.agent import paths, stalls

from .conftest import until
from .test_application_sql import app, everywhere, marker, provoke_deadlock, readers, root
from .test_endpoint import NODES, WRITER, agent_status, container, inside, writer
from .writer import written

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
OTHER_ENGINE = 4165


@pytest.fixture(scope="module")
def lab(make_lab):
    made = make_lab(
        NODES,
        lab_disk_gb=8,
        swarm_managers=1,
        with_endpoint=True,
        endpoint_writer_port=WRITER,
        mariadb_port=3306,
        mariadb_corrections=False,
    )
    made.ensure_built()
    yield made
    made.close()


def modes(lab):
    return [row["mariadb_corrections"] for row in lab.book("status", "--json").expect(0).json]


def loaded_libraries(lab, node):
    """Return swarmbook's libraries in the memory of a member's server."""
    script = "grep -oE '(safe_[a-z_]*|force_binlog|prefer_innodb)[.]so' /proc/$(cat /run/mysqld/mysqld.pid)/maps"
    as_server = "setpriv --reuid=mysql --regid=mysql --clear-groups"
    return set(inside(lab, node, f"{as_server} sh -c {shlex.quote(script)}").split())


def test_only_the_tls_library_is_loaded_and_every_output_names_the_mode(lab):
    assert loaded_libraries(lab, NODES[0]) == {"safe_tls_shutdown.so"}
    assert modes(lab) == [False] * len(NODES)
    assert "mariadb_corrections: false" in (lab.runs[0] / "report.html").read_text().partition("</header>")[0]
    requirements = lab.book("verify", "--production", "--json").expect(1).json["requirements"]
    (mode,) = (each for each in requirements if each["name"] == "corrections")
    assert mode["ok"] and "mariadb_corrections: false" in mode["actual"]


def test_server_settings_keep_the_members_equal(lab):
    errors = app(
        lab,
        "CREATE TABLE converted (id INT PRIMARY KEY, tag VARCHAR(9)) CHARSET latin1",
        "ALTER TABLE converted CONVERT TO CHARACTER SET utf8mb4",
        "CREATE TABLE unreplicated (id INT PRIMARY KEY)",
        "CREATE OR REPLACE TABLE unreplicated (id INT PRIMARY KEY) ENGINE=MEMORY",
        "INSERT INTO unreplicated VALUES (1)",
        "DROP TABLE unreplicated",
        "BEGIN",
        "INSERT INTO converted (id) VALUES (1)",
        "INSERT INTO converted (id) SELECT 2 + seq % 4999 FROM seq_1_to_5000",
        "COMMIT",
    )
    assert errors == [OTHER_ENGINE, 1062]
    assert everywhere(lab, "SELECT id, COLLATION(tag) FROM converted").split() == ["1", "utf8mb4_general_ci"]


def test_the_drill_of_a_correction_is_refused(lab):
    before = container(lab, writer(lab))
    lab.book("drill", "--fault", "definer").expect(2, "mariadb_corrections")
    assert container(lab, writer(lab)) == before


def test_alter_gives_every_member_the_same_rows(lab):
    assert not app(lab, "CREATE TABLE stamped (id INT PRIMARY KEY) SELECT seq id FROM seq_1_to_3")
    lab.book("alter", "SET time_zone = '+05:00'; ALTER TABLE stamped ADD made DATETIME(6) DEFAULT NOW(6)").expect(0)
    lab.book("alter", "ALTER TABLE stamped ADD token UUID DEFAULT UUID()").expect(0)
    lab.book("alter", "CREATE INDEX made ON stamped (made)", "--max-pause", "0").expect(0)
    lab.book("alter", "CREATE TABLE legacy (id INT PRIMARY KEY) ENGINE=MyISAM; INSERT INTO legacy VALUES (1)").expect(0)
    lab.book("alter", "CREATE VIEW IF NOT EXISTS stamps AS SELECT 1").expect(2, "mariadb_corrections")
    assert len(everywhere(lab, "SELECT * FROM stamped, legacy").splitlines()) == 3


def test_an_import_reaches_every_member_although_its_sequence_was_closed(lab):
    """More tables than the server keeps open come between the sequence and the rows."""
    root(lab, writer(lab), "CREATE DATABASE imported; GRANT ALL ON imported.* TO app")
    dump = [
        "CREATE SEQUENCE numbers NOCACHE",
        "CREATE TABLE numbered (id INT PRIMARY KEY DEFAULT NEXTVAL(numbers)) ENGINE=MyISAM",
        "CREATE DEFINER=root@localhost VIEW shown AS SELECT * FROM numbered",
        *(f"CREATE TABLE filler{n} (id INT PRIMARY KEY); INSERT INTO filler{n} VALUES (1)" for n in range(450)),
        "INSERT INTO numbered VALUES (7)",
    ]
    (lab.home / "dump.sql").write_text("".join(f"{statement};\n" for statement in dump))
    lab.book("migrate", "--dump", "dump.sql", "--database", "imported").expect(0)
    assert everywhere(lab, "SELECT id FROM imported.shown") == "7"
    root(lab, writer(lab), "DROP DATABASE imported")


def test_a_myisam_table_is_converted(lab):
    create = (
        "CREATE TABLE old_engine (id INT PRIMARY KEY) ENGINE=MyISAM ROW_FORMAT=FIXED; INSERT INTO old_engine VALUES (4)"
    )
    for node in NODES:
        root(lab, node, f"SET wsrep_on = OFF, sql_log_bin = OFF; {create}")
    lab.book("run", "--only", "07", mariadb_convert_tables=True).expect(0)
    assert not app(lab, "INSERT INTO old_engine VALUES (5)", "DROP TABLE old_engine__unreplicated")
    assert everywhere(lab, "SELECT SUM(id) FROM old_engine") == "9"


def test_a_point_in_time_restore_replays_the_stock_servers_logs(lab):
    assert not app(lab, "CREATE TABLE replayed (id INT PRIMARY KEY)", "INSERT INTO replayed VALUES (1)")
    lab.book("backup").expect(0)
    routine = "CREATE PROCEDURE granted() DO 1; GRANT EXECUTE ON PROCEDURE granted TO app; DROP PROCEDURE granted"
    root(lab, writer(lab), f"{routine}; REVOKE EXECUTE ON PROCEDURE granted FROM app")
    gtid = root(lab, writer(lab), "INSERT INTO replayed (id) VALUES (2); SELECT WSREP_LAST_WRITTEN_GTID()")
    assert not app(lab, "DELETE FROM replayed")
    lab.book("archive").expect(0)
    lab.book("restore", "--only", "app.replayed", "--to", gtid).expect(0)
    assert everywhere(lab, "SELECT id FROM app_restored.replayed ORDER BY id").split() == ["1", "2"]
    lab.book("backup", "--verify").expect(0)


def test_deadlocked_readers_are_named_and_restarted(lab):
    node = writer(lab)
    others = readers(lab)
    before = container(lab, node)
    for each in others:
        root(lab, each, "SET GLOBAL wsrep_slave_threads = 8")
    with marker(lab, NODES, paths.NO_REMEDIES_MARKER):
        provoke_deadlock(lab)
        until(
            lambda: all(agent_status(lab, each)["progress"]["fault"] == stalls.DEADLOCK for each in others), timeout=60
        )
        lab.book("status").expect(1, stalls.DEADLOCK)
    until(lambda: all(agent_status(lab, each).get("progress", {}).get("fault") != stalls.DEADLOCK for each in others))
    writer(lab)
    assert everywhere(lab, "SELECT id FROM parent") == "1"
    assert container(lab, node) == before


def test_the_corrections_are_switched_on_under_writes(lab):
    lab.params["mariadb_corrections"] = True
    with written(lab, NODES, NODES, at=WRITER, pause=0.05):
        lab.book("run").expect(0)
    assert modes(lab) == [True] * len(NODES)
    assert "safe_ddl.so" in loaded_libraries(lab, NODES[0])
    lab.book("verify", "--deep").expect(0)
