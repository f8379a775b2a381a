"""A statement that would make the members differ changes no member, however it is sent. Similar statements succeed."""

import os
import struct
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest
from pymysql.constants import CLIENT, COMMAND

from swarmbook.components.galera.digest_sql import ROWS_DIGEST
from swarmbook.components.galera.digests import _ACCOUNT_DIGESTS_SQL
from swarmbook.components.sql.rewrite import replicable
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import Statement
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import ensure_image
from swarmbook.images.pins import recipe_of
from swarmbook.net.sql import Connection
from swarmbook.params import Params
from swarmbook.phases.alter.execution import ORDER_IS_COMPARED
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
DEADLOCK = 1213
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
CREATE TABLE counted (id INT AUTO_INCREMENT PRIMARY KEY, at TIMESTAMP NOT NULL) SELECT NOW() AS at;
CREATE TABLE child (id INT PRIMARY KEY REFERENCES t (id) ON DELETE CASCADE);
CREATE TABLE versioned (id INT PRIMARY KEY) WITH SYSTEM VERSIONING;
CREATE VIEW shown AS SELECT 1 AS id; CREATE EVENT later ON SCHEDULE AT '2037-01-01' DO DO 1;
CREATE SEQUENCE numbers NOCACHE;
SET foreign_key_checks = 0; CREATE TABLE numbered (id INT PRIMARY KEY DEFAULT NEXTVAL(numbers))"""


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
PERIOD = "s {0} GENERATED ALWAYS AS ROW START, e {0} GENERATED ALWAYS AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)"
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
    ("root", "CREATE TABLE u LIKE mysql.help_topic", "ENGINE=InnoDB", WAYS),
    ("app", "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW BEGIN SAVEPOINT s; ROLLBACK TO s; END", "in the caller", ["direct"]),
    ("app", "CREATE FUNCTION f() RETURNS INT BEGIN SAVEPOINT s; rollback to s; RETURN 1; END", "in the caller", ["direct"]),
    ("root", "DROP TABLE IF EXISTS mysql.columns_priv", "--system=users", WAYS),
    ("app", "ALTER TABLE versioned PARTITION BY SYSTEM_TIME INTERVAL 1 DAY AUTO", "Omit AUTO", WAYS),
    ("app", f"CREATE TABLE u (id INT, {PERIOD.format('BIGINT UNSIGNED')}) WITH SYSTEM VERSIONING", "TIMESTAMP(6)", WAYS),
    ("app", "CREATE TABLE u (id INT REFERENCES t (id) ON DELETE CASCADE) ENGINE = MyISAM", "ENGINE=InnoDB", WAYS),
    ("app", "CREATE OR REPLACE TABLE report (PRIMARY KEY (id)) SELECT 7 AS id FROM keyless", "DROP TABLE", WAYS),
    ("root", "CREATE OR REPLACE TABLE report ENGINE = MyISAM SELECT n FROM keyless", "DROP TABLE", WAYS),
    ("app", "CREATE OR REPLACE TABLE report AS VALUES (1)", "DROP TABLE", ["direct", "second", "prepared", "procedure"]),
    ("root", "CREATE TABLE u ENGINE = MEMORY SELECT 1 AS id", "ENGINE=InnoDB", PARSED_WAYS),
    ("root", "ALTER TABLE keyless ADD id INT AUTO_INCREMENT PRIMARY KEY", "swarmbook alter", WAYS),
    ("root", "ALTER IGNORE TABLE keyless ADD UNIQUE (n)", "swarmbook alter", WAYS),
    ("root", "ALTER TABLE report ADD r DOUBLE DEFAULT RAND(7)", "UPDATE", WAYS),
    ("root", "ALTER TABLE counted MODIFY id INT, ADD n INT AUTO_INCREMENT UNIQUE", "earlier statement", WAYS),
    ("app", f"ALTER TABLE keyless {ORDER_IS_COMPARED} ADD id SERIAL", "swarmbook alter", ["direct"]),
    ("root", "CREATE TABLE u (at TIMESTAMP, day DATE AS (DATE(at)) STORED)", "DATETIME", WAYS),
    ("root", "CREATE TABLE u (id INT REFERENCES t (id) ON DELETE CASCADE) WITH SYSTEM VERSIONING", "RESTRICT", WAYS),
    ("app", "ALTER TABLE child ADD SYSTEM VERSIONING", "RESTRICT", WAYS),
    ("app", "ALTER TABLE versioned ADD FOREIGN KEY (id) REFERENCES t (id) ON UPDATE CASCADE", "RESTRICT", WAYS),
    ("root", "ALTER TABLE report DISCARD TABLESPACE", "TRUNCATE", WAYS),
    ("root", "ALTER TABLE report IMPORT TABLESPACE", "TRUNCATE", WAYS),
    ("root", "OPTIMIZE LOCAL TABLE report", "Omit LOCAL", ["direct", "second"]),
    ("root", "SET STATEMENT explicit_defaults_for_timestamp = OFF FOR ALTER TABLE counted ADD n INT", "= ON", WAYS),
    ("root", "SET STATEMENT sql_mode = 'ANSI_QUOTES' FOR ALTER TABLE t COMMENT \"a\"", "directly", WAYS),
    ("root", "SET STATEMENT lock_wait_timeout = @@wait_timeout FOR ALTER TABLE t FORCE", "numbers", WAYS),
    ("root", "SET div_precision_increment = 9", "CAST", WAYS),
    ("app", "SET STATEMENT div_precision_increment = 9 FOR INSERT INTO t (id) VALUES (1)", "CAST", ["direct", "procedure"]),
    ("app", "ALTER VIEW shown AS SELECT 2 AS id", "CREATE OR REPLACE VIEW", ["direct", "second"]),
    ("app", "ALTER EVENT later RENAME TO soon", "CREATE EVENT", ["direct", "second", "procedure"]),
    ("app", "REVOKE SELECT ON test.* FROM app@localhost", "mariadb_grants", WAYS),
    ("root", "CREATE TABLE u (id INT DEFAULT NEXTVAL(numbers))", "AUTO_INCREMENT", WAYS),
    ("app", "CREATE TABLE u (id INT DEFAULT NEXTVAL(numbers)) SELECT n FROM keyless", "INSERT ... SELECT", WAYS),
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
#: A statement that prepares root's session, a statement that is then refused, and a part of the safe form.
REFUSED_IN_SESSION = [
    ("LOCK TABLES report WRITE", "DO 1; ALTER TABLE report DISCARD TABLESPACE", "TRUNCATE"),
    ("LOCK TABLES report WRITE", "BEGIN NOT ATOMIC EXECUTE IMMEDIATE 'ALTER TABLE report DISCARD TABLESPACE'; END", "TRUNCATE"),
    ("LOCK TABLES report WRITE", "DO 1; CREATE OR REPLACE TABLE report (PRIMARY KEY (id)) SELECT NULL AS id", "DROP TABLE"),
    ("LOCK TABLES t WRITE", "ALTER TABLE t ADD u UUID DEFAULT UUID()", "UNLOCK TABLES"),
    ("LOCK TABLES t WRITE", "ALTER TABLE t DISABLE KEYS, ADD u UUID DEFAULT UUID()", "UNLOCK TABLES"),
    ("LOCK TABLES keyless WRITE", "DROP TABLE keyless", "UNLOCK TABLES"),
    ("PREPARE p FROM 'DO 1'", "EXECUTE p; CREATE OR REPLACE TABLE report SELECT 1 AS id", "DROP TABLE"),
    ("PREPARE p FROM 'ALTER TABLE t ADD r REAL'; SET sql_mode = ANSI", "EXECUTE p", "reconnect"),
    ("PREPARE p FROM 'BEGIN NOT ATOMIC ALTER TABLE t ADD r REAL; END'; SET sql_mode = ANSI", "EXECUTE p", "reconnect"),
    ("PREPARE p FROM 'ALTER TABLE t ADD é INT'; SET NAMES latin1", "EXECUTE p", "reconnect"),
    ("DO 1", "SET STATEMENT sql_mode = ANSI FOR BEGIN NOT ATOMIC ALTER TABLE t ADD r REAL; END", "reconnect"),
    ("DO 1", "BEGIN NOT ATOMIC /*!50000 ALTER TABLE t */ FORCE; END", "executable comment"),
    ("SET sql_mode = NO_DIR_IN_CREATE", "CREATE PROCEDURE p() DO 1", "NO_DIR_IN_CREATE"),
    ("SET NAMES latin1", "CREATE PROCEDURE p() COMMENT 'é' DO 1", "utf8mb4"),
    ("SET NAMES latin1", "CREATE FUNCTION f() RETURNS ENUM('é') RETURN 1", "utf8mb4"),
    ("SET NAMES latin1", "CREATE VIEW `é` AS SELECT 1", "utf8mb4"),
    ("SET NAMES latin1", "CREATE DEFINER = `é`@localhost TRIGGER g AFTER INSERT ON t FOR EACH ROW DO 1", "utf8mb4"),
    ("SET NAMES latin1", "CREATE DEFINER = `é`@localhost EVENT e ON SCHEDULE AT '2037-01-01' DO DO 1", "utf8mb4"),
    ("CREATE TEMPORARY TABLE x (é INT); SET NAMES latin1", "CREATE TABLE u LIKE x", "utf8mb4"),
    ("SET sql_mode = ANSI", "CREATE TABLE u SELECT n FROM keyless", "INSERT ... SELECT"),
    ("SET default_storage_engine = MyISAM", "CREATE TABLE u (id INT)", "ENGINE=InnoDB"),
    ("SET old_mode = ''", "CREATE TABLE u (id INT) CHARSET utf8", "old_mode"),
    (
        "CREATE TABLE words (value VARCHAR(9)); SET innodb_ft_user_stopword_table = 'test/words'; DROP TABLE words",
        "ALTER TABLE t FORCE", "stopword",
    ),
]  # fmt: skip
ALLOWED = [
    "LOCK TABLES t WRITE; /*!40000 ALTER TABLE `t` DISABLE KEYS */; ALTER TABLE test.t ENABLE KEYS",
    "LOCK TABLES keyless WRITE; TRUNCATE keyless",
    "ALTER TABLE t ADD u UUID DEFAULT UUID()",
    "ALTER TABLE counted ADD n INT, MODIFY id BIGINT AUTO_INCREMENT",
    "ALTER TABLE numbered ADD n INT; CREATE TABLE u LIKE numbered",
    "CREATE TABLE u (id INT REFERENCES t (id)) WITH SYSTEM VERSIONING",
    "SET explicit_defaults_for_timestamp = OFF; ALTER TABLE t ADD n INT",
    "SET STATEMENT sql_mode = '', lock_wait_timeout = 5 FOR ALTER TABLE t COMMENT 'a\\'b'",
    "EXECUTE IMMEDIATE 'ALTER TABLE t FORCE'; SET sql_mode = ANSI; EXECUTE IMMEDIATE 'ALTER TABLE \"t\" FORCE'",
    "BEGIN NOT ATOMIC ALTER TABLE t /* a comment */ COMMENT '*/5'; END",
    "BEGIN NOT ATOMIC DECLARE n INT DEFAULT 2; ALTER EVENT later ON SCHEDULE EVERY n DAY STARTS '2037-01-01'; END",
    "SET NAMES latin1; CREATE PROCEDURE p(s CHAR(9)) SELECT 'é'",
    "SET NAMES latin1; CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW DO 'é'",
    "SET NAMES latin1; CREATE VIEW v AS SELECT 'é' AS s",
    "SET NAMES latin1; CREATE TEMPORARY TABLE u SELECT 'é' AS s; CREATE TABLE w SELECT s AS `é` FROM u",
    "SET div_precision_increment = DEFAULT",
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
    "CREATE TABLE u (at TIMESTAMP NULL, is_active INT AS (IF(ISNULL(at), 1, NULL)) STORED)",
    f"CREATE TABLE u (id BIGINT UNSIGNED AUTO_INCREMENT KEY, {PERIOD.format('TIMESTAMP(6)')}) WITH SYSTEM VERSIONING",
    "ALTER TABLE versioned PARTITION BY SYSTEM_TIME INTERVAL 1 DAY PARTITIONS 3",
    "ALTER TABLE report ENGINE = InnoDB",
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


@pytest.mark.parametrize(("preparation", "statement", "advice"), REFUSED_IN_SESSION)
def test_a_statement_that_is_refused_in_its_session_changes_no_member(cluster, preparation, statement, advice):
    before = cluster.dump(1)
    with connect(cluster) as root:
        run(root, preparation)
        assert_refused(root, statement, advice)
    assert cluster.dump(1) == before


@pytest.mark.parametrize("way", WAYS)
def test_a_table_from_a_query_leaves_the_sessions_character_set(cluster, way):
    steps, query = WAYS[way]("CREATE TABLE u SELECT one() AS `é`")
    with connect(cluster, "app") as session:
        run(session, "CREATE FUNCTION one() RETURNS INT BEGIN DO 1; RETURN 1; END")
        for sql in ["SET NAMES latin1", *steps, query]:
            run(session, sql)
        assert run(session, "SELECT @@character_set_client, `é` FROM u") == ((b"latin1", b"1"),)


def prepare_in_driver(session, sql):
    """Prepare a statement without parameters or results through the binary protocol. Return a function that runs it."""
    session._execute_command(COMMAND.COM_STMT_PREPARE, sql)
    statement_id = session._read_packet().get_bytes(1, 4)

    def execute():
        session._execute_command(COMMAND.COM_STMT_EXECUTE, statement_id + struct.pack("<BI", 0, 1))
        session._read_ok_packet()

    return execute


@pytest.mark.parametrize("sql_mode", ["DEFAULT", "''"])
@pytest.mark.parametrize("options", ["ENGINE = MEMORY", "ENGINE=MyISAM ROW_FORMAT=FIXED CHARSET latin1"])
def test_a_table_that_a_driver_prepares_is_innodb_on_every_member(cluster, sql_mode, options):
    with connect(cluster, "app") as session:
        run(session, f"SET sql_mode = {sql_mode}")
        create = prepare_in_driver(session, f"CREATE TABLE IF NOT EXISTS u (id INT) {options}")
        create()
        run(session, "DROP TABLE u")
        create()
        run(session, "INSERT INTO u VALUES (1)")
        create()
        prepare_in_driver(session, f"CREATE TABLE IF NOT EXISTS u (other INT) {options}")()
        run(session, "CREATE TEMPORARY TABLE scratch (id INT) ENGINE = MEMORY")
    with connect(cluster, node=2) as reader:
        assert run(reader, "SELECT id FROM u") == ((b"1",),)


@pytest.mark.parametrize(
    "definition",
    [
        "u (id INT) ENGINE = MERGE",
        "u (id INT REFERENCES t (id)) ENGINE = MyISAM",
        "u (id INT) ENGINE = MyISAM ENGINE = InnoDB ROW_FORMAT = FIXED",
        "u (id INT) PARTITION BY HASH (id) (PARTITION p ENGINE = MyISAM)",
        "u ENGINE = MEMORY SELECT 1 AS id",
    ],
)
def test_a_drivers_statement_whose_engine_is_not_replaced_is_refused(cluster, definition):
    before = cluster.dump(1)
    with connect(cluster, "app") as session:
        create = prepare_in_driver(session, f"CREATE TABLE {definition}")
        for _ in range(2):
            with pytest.raises(pymysql.MySQLError, match="ENGINE=InnoDB"):
                create()
    assert cluster.dump(1) == before


def test_an_administrator_can_load_a_dump_with_refused_definitions(cluster):
    with connect(cluster) as root:
        run(root, "SET foreign_key_checks = 0")
        run(root, "CREATE TABLE u (id INT PRIMARY KEY, at TIMESTAMP, day DATE AS (DATE(at)) STORED)")
        run(root, "CREATE TABLE v (id INT REFERENCES t (id) ON DELETE CASCADE) WITH SYSTEM VERSIONING")


def test_swarmbook_alter_can_number_rows_whose_order_it_has_compared(cluster):
    with connect(cluster) as root:
        run(root, replicable(Statement.of(f"ALTER TABLE keyless {ORDER_IS_COMPARED} ADD id SERIAL")))
    with connect(cluster, node=2) as reader:
        assert run(reader, "SELECT id, n FROM keyless") == ((b"1", b"1"), (b"2", b"2"))


def test_a_random_default_is_refused_while_an_empty_table_has_an_uncommitted_row(cluster):
    with connect(cluster, "app") as inserting, connect(cluster, "app") as altering:
        run(inserting, "BEGIN; INSERT INTO t (id) VALUES (1)")
        assert_refused(altering, "ALTER TABLE t ADD u UUID DEFAULT UUID()", "UPDATE")
        run(inserting, "COMMIT")


def test_no_row_arrives_between_the_check_of_an_empty_table_and_its_random_default(cluster):
    """The fixture compares the members' rows."""

    def error_of(session, sql):
        try:
            run(session, sql)
        except pymysql.MySQLError as error:
            return error.args[0]
        return 0

    with connect(cluster, "app") as inserting, connect(cluster, "app") as altering, ThreadPoolExecutor() as pool:
        for number in range(100):
            run(altering, f"CREATE TABLE raced{number} (id INT PRIMARY KEY)")
            insert = f"DO SLEEP({number / 20_000}); INSERT INTO raced{number} (id) VALUES (1)"
            inserted = pool.submit(error_of, inserting, insert)
            assert error_of(altering, f"ALTER TABLE raced{number} ADD u UUID DEFAULT UUID()") in (0, REFUSAL)
            assert inserted.result() in (0, DEADLOCK)


@pytest.mark.parametrize(
    ("preparation", "write"),
    [
        ("CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW UPDATE old SET n = 2", "INSERT INTO t (id) VALUES (5)"),
        ("DO 1", "UPDATE keyless, old SET keyless.n = 3, old.n = 2"),
        ("DO 1", "LOCK TABLES t WRITE, old WRITE"),
        ("BEGIN; UPDATE report SET id = 3", "UPDATE old SET n = 2"),
        ("SET autocommit = 0; UPDATE old SET n = 2; UPDATE old SET n = 1", "INSERT INTO t (id) VALUES (5)"),
    ],
)
def test_a_transaction_cannot_write_to_innodb_and_to_an_existing_table_of_another_engine(cluster, preparation, write):
    with connect(cluster) as root:
        run(root, "CREATE TABLE mysql.old (n INT NOT NULL) ENGINE = MEMORY; RENAME TABLE mysql.old TO test.old")
        run(root, "INSERT INTO old VALUES (1); UPDATE report SET id = 1; UPDATE old SET n = (SELECT id FROM report)")
    with connect(cluster, "app") as session:
        run(session, preparation)
        assert_refused(session, write, "separate transactions")
        run(session, "COMMIT; UPDATE report SET id = 2; COMMIT")
        assert run(session, "SELECT n, (SELECT COUNT(*) FROM t) FROM old") == ((b"1", b"0"),)
        run(session, "DROP TABLE old")
    with connect(cluster, node=2) as reader:
        assert run(reader, "SELECT id FROM report") == ((b"2",),)


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(
    ("preparation", "change"),
    [("LOCK TABLES keyless WRITE", "INSERT INTO keyless VALUES (3)"), ("DO 1", "TRUNCATE keyless")],
)
def test_a_change_is_logged_in_spite_of_sql_log_bin(cluster, preparation, change, way):
    steps, query = WAYS[way](f"SET STATEMENT sql_log_bin = 0 FOR {change}")
    with connect(cluster) as root:
        for sql in [*steps, preparation]:
            run(root, sql)
        ((log, position, *_),) = run(root, "SHOW MASTER STATUS")
        run(root, query)
        events = run(root, f"SHOW BINLOG EVENTS IN '{log.decode()}' FROM {int(position)}")
    assert any(change.encode() in event[-1] for event in events)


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
        assert_refused(root, "ALTER TABLE old ENGINE = InnoDB", "mariadb_convert_tables")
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
