"""A statement that would make the members differ changes no member, however it is sent. Similar statements succeed."""

import os

import pymysql
import pytest
from pymysql.constants import CLIENT

from swarmbook.components.galera.digest_sql import ROWS_DIGEST
from swarmbook.components.galera.digests import _ACCOUNT_DIGESTS_SQL
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.server import Server
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import ensure_image
from swarmbook.images.pins import recipe_of
from swarmbook.net.sql import Connection
from swarmbook.params import Params
from swarmbook.phases.galera.conversion import _CONVERT_SQL
from swarmbook.phases.migrate.comparison import checksums
from swarmbook.phases.migrate.copy import copy_statements
from swarmbook.phases.migrate.source import SESSION

from .plain_servers import servers_of

IMAGE = os.environ.get("SWARMBOOK_TEST_IMAGE")
SERIES = [
    pytest.param(series, marks=[] if series == "11.8" else [pytest.mark.long])
    for series in os.environ.get("SWARMBOOK_TEST_SERIES", "11.8 10.11").split()
]
REFUSAL = 1180
OPTIONS = [
    "log_bin=binlog",
    "log_slave_updates=ON",
    "wsrep_ignore_apply_errors=0",
    "wsrep_sync_wait=15",
    "log_bin_trust_function_creators=ON",
]
START = """DROP DATABASE test; CREATE DATABASE test; USE test;
CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP NULL, d DATETIME, day DATE AS (DATE(d)) STORED);
CREATE TABLE report (id INT PRIMARY KEY); INSERT INTO report VALUES (1);
CREATE TRIGGER checked BEFORE INSERT ON report FOR EACH ROW DO 1;
CREATE TABLE keyless (n INT); INSERT INTO keyless VALUES (1), (2);
CREATE SEQUENCE numbers NOCACHE; CREATE TABLE numbered (id INT PRIMARY KEY DEFAULT NEXTVAL(numbers))"""


def quoted(sql):
    return "'" + sql.replace("'", "''") + "'"


#: Each way gives the statements that prepare it, and the query that runs the statement.
WAYS = {
    "direct": lambda sql: ([], sql),
    "second": lambda sql: ([], f"DO 1; {sql}"),
    "prepared": lambda sql: ([f"PREPARE p FROM {quoted(sql)}"], "EXECUTE p"),
    "procedure": lambda sql: ([f"CREATE PROCEDURE p() {sql}"], "CALL p()"),
    "dynamic": lambda sql: ([f"CREATE PROCEDURE p() EXECUTE IMMEDIATE {quoted(sql)}"], "CALL p()"),
}
PARSED_WAYS = ["prepared", "procedure", "dynamic"]
#: The account, the statement, a part of the safe form, and the ways in which it is refused.
REFUSED = [
    ("app", "CREATE TABLE u (id INT) ENGINE = MEMORY", "ENGINE=InnoDB", PARSED_WAYS),
    ("root", "CREATE TABLE u (id INT NOT NULL) ENGINE 'CSV'", "ENGINE=InnoDB", PARSED_WAYS),
    ("app", "CREATE OR REPLACE TABLE report (id INT) ENGINE = Aria", "ENGINE=InnoDB", PARSED_WAYS),
    ("app", "ALTER TABLE report ENGINE = MyISAM", "ENGINE=InnoDB", PARSED_WAYS),
    ("app", "CREATE TABLE u (id INT) ENGINE = MERGE", "ENGINE=InnoDB", WAYS),
    ("app", "CREATE TABLE u (id INT) PARTITION BY HASH (id) (PARTITION p STORAGE ENGINE MyISAM)", "InnoDB", WAYS),
    ("app", "CREATE TABLE u LIKE mysql.help_topic", "ENGINE=InnoDB", WAYS),
    ("app", "CREATE TABLE u (id INT REFERENCES t (id) ON DELETE CASCADE) ENGINE = MyISAM", "ENGINE=InnoDB", WAYS),
    ("app", "CREATE OR REPLACE TABLE report (PRIMARY KEY (id)) SELECT 7 AS id FROM keyless", "DROP TABLE", WAYS),
    ("root", "CREATE OR REPLACE TABLE report ENGINE = MyISAM SELECT n FROM keyless", "DROP TABLE", WAYS),
    ("app", "CREATE OR REPLACE TABLE report AS VALUES (1)", "DROP TABLE", ["direct", "prepared", "procedure"]),
    ("app", "ALTER TABLE keyless ADD id INT AUTO_INCREMENT PRIMARY KEY", "swarmbook alter", WAYS),
    ("app", "ALTER IGNORE TABLE keyless ADD UNIQUE (n)", "swarmbook alter", WAYS),
    ("app", "CREATE TABLE u (at TIMESTAMP, day DATE AS (DATE(at)) STORED, KEY (day))", "DATETIME", WAYS),
    ("app", "CREATE TABLE u (at TIMESTAMP, day DATE AS (DATE(at)) VIRTUAL, KEY (day))", "DATETIME", WAYS),
    ("app", "ALTER TABLE t ADD n BIGINT AS (UNIX_TIMESTAMP(d)) STORED", "DATETIME", WAYS),
    ("app", "CREATE TABLE u (id INT PRIMARY KEY, at TIMESTAMP, v DATE AS (DATE(at)), n INT AS (DAY(v)) PERSISTENT)", "DATETIME", WAYS),
    ("app", "CREATE TABLE u (d DATETIME, at TIMESTAMP(3) GENERATED ALWAYS AS (d) STORED)", "DATETIME", WAYS),
    ("app", "CREATE TABLE u (at TIMESTAMP, n INT AS (HOUR(at)) STORED) SELECT at FROM t", "INSERT ... SELECT", WAYS),
    ("app", "ALTER TABLE t ADD n INT AS (HOUR(`AT`)) STORED", "DATETIME", WAYS),
    ("app", "ALTER TABLE t MODIFY d TIMESTAMP NULL", "DATETIME", WAYS),
    ("app", "ALTER TABLE report ALTER id SET DEFAULT (NEXT VALUE FOR numbers)", "BEFORE INSERT", WAYS),
    ("app", "CREATE TRIGGER g AFTER INSERT ON numbered FOR EACH ROW DO 1", "BEFORE INSERT", ["direct", "prepared"]),
    ("app", "GRANT SELECT ON test.* TO app@localhost", "mariadb_grants", WAYS),
    ("root", "DELETE FROM mysql.db", "REVOKE", WAYS),
    ("root", "UPDATE report, mysql.global_priv SET id = 2, Priv = '{}' WHERE User = 'app'", "REVOKE", WAYS),
    ("root", "UPDATE mysql.proc SET comment = 'changed'", "REVOKE", WAYS),
    ("root", "LOCK TABLES mysql.db WRITE", "REVOKE", ["direct", "second"]),
    ("app", "SET STATEMENT max_statement_time = 1e-6 FOR SET PASSWORD = ''", "ALTER USER", ["direct", "prepared"]),
]  # fmt: skip
ALLOWED = [
    "CREATE TEMPORARY TABLE u (id INT) ENGINE = MEMORY; INSERT INTO u VALUES (1); ALTER TABLE u ENGINE = Aria",
    "EXECUTE IMMEDIATE 'CREATE OR REPLACE TEMPORARY TABLE u ENGINE = MEMORY SELECT * FROM keyless'",
    "EXECUTE IMMEDIATE 'CREATE TABLE u (engine CHAR(9) CHECK (engine = ''MEMORY'')) ENGINE = InnoDB'",
    "CREATE TABLE u LIKE t; CREATE TABLE v AS (SELECT n FROM keyless); CREATE TABLE w WITH c AS (SELECT 1 n) SELECT n FROM c",
    "CREATE OR REPLACE TABLE report (id INT) PARTITION BY LIST (id) (PARTITION p VALUES IN (1))",
    "CREATE TABLE u (at TIMESTAMP NULL, is_active INT AS (IF(at IS NULL, 1, NULL)) STORED)",
    "ALTER TABLE t ADD seconds BIGINT AS (UNIX_TIMESTAMP(at)) STORED, ADD hour INT AS (HOUR(at)) VIRTUAL",
    "ALTER TABLE t ADD n INT AS (HOUR(d)) STORED, ADD changed TIMESTAMP NULL, MODIFY at TIMESTAMP(6) NULL",
    "DELETE FROM keyless LIMIT 1; ALTER TABLE keyless ADD id INT AUTO_INCREMENT PRIMARY KEY",
    "SET PASSWORD = ''",
]
HISTORY = "INSERT INTO price (id, row_start, row_end) VALUES (1, '2026-01-01', '2038-01-19 03:14:07.999999')"


@pytest.fixture(scope="module", params=SERIES)
def series(request):
    return request.param


@pytest.fixture(scope="module")
def running(docker_engine, series):
    image = IMAGE or ensure_image(ensure_engine(), recipe_of(Params(mariadb_version=series), "galera"))[0]
    with servers_of(docker_engine, image, corrections=True) as servers, servers.running(2, OPTIONS):
        with connect(servers) as root:
            run(root, "CREATE USER app@localhost; GRANT ALL ON test.* TO app@localhost WITH GRANT OPTION")
            run(root, "GRANT SELECT ON mysql.help_topic TO app@localhost")
        yield servers


@pytest.fixture
def cluster(running):
    reset(running)
    yield running
    assert running.dump(1) == running.dump(2)
    assert running.status(1, "wsrep_cluster_size") == "2"


def connect(servers, user="root", node=1):
    return servers.connect(node, user, client_flag=CLIENT.MULTI_STATEMENTS)


def run(session, sql):
    with session.cursor() as cursor:
        cursor.execute(sql)
        while cursor.nextset():
            pass
        return cursor.fetchall()


def reset(servers):
    with connect(servers) as root:
        run(root, START)


def assert_refused(session, sql, advice):
    with pytest.raises(pymysql.MySQLError) as raised:
        run(session, sql)
    code, message = raised.value.args
    assert code == REFUSAL and advice in message, sql


@pytest.mark.parametrize(("user", "statement", "advice", "ways"), REFUSED, ids=[case[1] for case in REFUSED])
def test_a_refused_statement_changes_no_member(cluster, user, statement, advice, ways):
    before = cluster.dump(1)
    for way in ways:
        preparation, query = WAYS[way](statement)
        with connect(cluster, user) as session:
            for sql in preparation:
                run(session, sql)
            assert_refused(session, query, advice)
            run(session, "DROP PROCEDURE IF EXISTS p")
    assert cluster.dump(1) == before


@pytest.mark.parametrize("statement", ALLOWED)
def test_a_similar_statement_succeeds(cluster, statement):
    with connect(cluster, "app") as session:
        run(session, statement)


@pytest.mark.parametrize("engine", ["MEMORY", "HEAP", "CSV"])
def test_a_table_for_another_engine_is_replicated_with_the_commit_whose_trigger_changes_it(cluster, engine):
    key = "" if engine == "CSV" else ", PRIMARY KEY (id) USING HASH"
    with connect(cluster, "app") as session:
        run(session, f"CREATE TABLE hits (id INT NOT NULL, n INT NOT NULL{key}) ENGINE={engine} MAX_ROWS=25000")
        run(session, "INSERT INTO hits VALUES (1, 0)")
        run(session, "CREATE TRIGGER counted AFTER INSERT ON t FOR EACH ROW UPDATE hits SET n = n + 1")
        run(session, "INSERT INTO t (id) VALUES (5)")
    with connect(cluster, node=2) as reader:
        assert run(reader, "SELECT t.id, n FROM t, hits") == ((b"5", b"1"),)


def test_the_sessions_role_stays_the_definer(cluster):
    with connect(cluster) as root:
        run(root, "CREATE OR REPLACE ROLE r; GRANT ALL ON test.* TO r; GRANT r TO app@localhost")
    with connect(cluster, "app") as session:
        run(session, "SET ROLE r; CREATE DEFINER = r VIEW v AS SELECT 1 AS a")
    with connect(cluster, node=2) as reader:
        assert run(reader, "SELECT DEFINER FROM information_schema.VIEWS WHERE TABLE_NAME = 'v'") == ((b"r@",),)


@pytest.mark.parametrize("limit", ["max_statement_time = 0.5", "max_session_mem_used = 8192"])
def test_set_password_fails_under_a_sessions_limit(cluster, limit):
    with connect(cluster, "app") as session:
        run(session, f"SET {limit}")
        with pytest.raises(pymysql.MySQLError):
            run(session, "SET PASSWORD = ''")


def test_a_current_row_from_an_old_dump_is_refused_where_it_would_become_history(cluster, series):
    with connect(cluster) as root:
        run(root, "CREATE TABLE price (id INT PRIMARY KEY) WITH SYSTEM VERSIONING")
        run(root, "SET time_zone = '+00:00', system_versioning_insert_history = 1; LOCK TABLES price WRITE")
        if series == "10.11":
            run(root, HISTORY)
        else:
            assert_refused(root, HISTORY, "swarmbook migrate")


@pytest.mark.parametrize(
    "period",
    [
        "",
        ", row_start TIMESTAMP(6) AS ROW START, row_end TIMESTAMP(6) AS ROW END, PERIOD FOR SYSTEM_TIME (row_start, row_end)",
    ],
    ids=["implicit period", "explicit period"],
)
def test_an_import_copies_a_current_row_from_an_old_dump_as_a_current_row(cluster, period):
    """A table that is filled on one member stands in for the import's temporary server."""
    with Connection(None, unix_socket=cluster.local_socket(1), user="root", autocommit=True, ssl_disabled=True) as link:
        server = Server(link, "the writer")
        table = SchemaObject("test", "price")
        server.rows("USE test")
        server.rows(f"CREATE TABLE price (id INT PRIMARY KEY{period}) WITH SYSTEM VERSIONING")
        server.rows(f"{SESSION}, system_versioning_insert_history = 1, wsrep_on = OFF")
        server.rows(HISTORY)
        server.rows("INSERT INTO price (id, row_start, row_end) VALUES (1, '2025-01-01', '2026-01-01')")
        expected = checksums([(server, table)])
        statements = list(copy_statements(server, [], {}, [(server, table)]))
        server.rows("SET wsrep_on = ON")
        server.rows(f"CREATE OR REPLACE TABLE price (id INT PRIMARY KEY{period}) WITH SYSTEM VERSIONING")
        for entry in statements:
            server.run(entry.statement.data)
        server.rows("SET NAMES utf8mb4")
        assert checksums([(server, table)]) == expected
    counts = "SELECT (SELECT COUNT(*) FROM price), COUNT(*) FROM price FOR SYSTEM_TIME ALL"
    for node in (1, 2):
        with connect(cluster, node=node) as member:
            assert run(member, counts) == ((b"1", b"2"),)


@pytest.mark.parametrize("engine", ["MyISAM", "Aria", "MEMORY", "CSV"])
def test_an_existing_table_stays_writable_and_can_be_converted(cluster, engine):
    with connect(cluster) as root:
        run(root, f"CREATE TABLE mysql.old (n INT NOT NULL) ENGINE = {engine}; RENAME TABLE mysql.old TO test.old")
        run(root, "INSERT INTO old VALUES (7)")
        script = _CONVERT_SQL.format(database=b"test".hex(), table=b"old".hex(), counter=0)
        for statement in script.split("//\n")[:-1]:
            run(root, statement)
        run(root, "DROP TABLE old__unreplicated")
    with connect(cluster, node=2) as reader:
        assert run(reader, "SELECT n FROM old") == ((b"7",),)


def test_the_digests_of_accounts_differ_only_after_a_local_change(cluster):
    def digests(node):
        with connect(cluster, node=node) as root:
            rows = [row for sql in _ACCOUNT_DIGESTS_SQL.split("//\n")[:-1] for (row,) in run(root, sql)]
        return {row for row in rows if b'"digest"' in row}

    with connect(cluster) as root:
        run(root, "CREATE USER compared IDENTIFIED BY 'a'; CREATE ROLE part; GRANT part TO compared")
        run(root, "CREATE PROCEDURE p() DO 1; GRANT EXECUTE ON PROCEDURE p TO compared")
        run(root, "GRANT SELECT ON test.* TO compared; GRANT UPDATE (d), DELETE ON t TO compared")
        run(root, "SET PASSWORD FOR compared = PASSWORD('b'); SET DEFAULT ROLE part FOR compared")
        assert digests(1) == digests(2)
        run(root, "SET wsrep_on = OFF; DELETE FROM mysql.db WHERE User = 'compared'; SET wsrep_on = ON")
        (different,) = digests(1) - digests(2)
        assert b"account compared@%" in different
        run(root, "DROP USER compared; DROP ROLE part")


def test_the_digest_of_a_table_covers_its_stored_columns(cluster):
    with connect(cluster) as root:
        run(root, "ALTER TABLE t ADD unstored INT AS (id) VIRTUAL")
        run(root, f"BEGIN NOT ATOMIC FOR t IN (SELECT 'test' AS db, 't' AS name) DO {ROWS_DIGEST}; END FOR; END")
        ((digest,),) = run(root, "SELECT @digest")
    assert b"`day`" in digest and b"unstored" not in digest
