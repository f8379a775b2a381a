"""An application's SQL neither splits nor stops the cluster, and the cluster reports what it cannot prevent.

Runs on both MariaDB series, with eight appliers and without binary logs.
"""

import contextlib
import os
import shlex
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest
from pymysql.constants import CLIENT

from swarmbook.agent import paths
from swarmbook.phases.alter.execution import ORDER_IS_COMPARED

from .conftest import until
from .generated.sessions import assert_sessions_pass
from .test_endpoint import NODES, WRITER, agent_status, connect, container, inside, writer
from .test_stalls import NO_WAITING

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
STATEMENTS = int(os.environ.get("SWARMBOOK_GENERATED_STATEMENTS", "2000"))
SEED = int(os.environ.get("SWARMBOOK_GENERATED_SEED", "1"))
REFUSED = 1180
ONLY_HERE = "SET wsrep_on = OFF;"
#: Lets root create a table that only a dump or an earlier release can have.
AS_A_DUMP = "SET foreign_key_checks = 0;"


@pytest.fixture(scope="module", params=os.environ.get("SWARMBOOK_TEST_SERIES", "11.8 10.11").split())
def lab(request, make_lab):
    made = make_lab(
        NODES,
        lab_disk_gb=8,
        swarm_managers=1,
        with_endpoint=True,
        endpoint_writer_port=WRITER,
        mariadb_version=request.param,
        mariadb_binlog_days=int(os.environ.get("SWARMBOOK_TEST_BINLOG_DAYS", "0")),
        mariadb_settings=["wsrep_slave_threads=8"],
    )
    made.ensure_built()
    yield made
    made.close()


@contextlib.contextmanager
def session(lab):
    """Yield a function that runs a statement as the application, and returns its rows or the number of its error."""

    def run(statement):
        try:
            cursor.execute(statement)
            while cursor.nextset():
                pass
        except pymysql.MySQLError as error:
            return error.args[0]
        return tuple(cursor.fetchall())

    with contextlib.closing(connect(lab, NODES[0], WRITER, client_flag=CLIENT.MULTI_STATEMENTS)) as connection:
        connection.autocommit(True)
        cursor = connection.cursor()
        yield run


def app(lab, *statements):
    """Run statements in one session, and return the numbers of their errors."""
    with session(lab) as run:
        return [result for result in map(run, statements) if isinstance(result, int)]


def root(lab, node, statements):
    """Run statements without waiting for replication, so that a member answers during a blocked schema change."""
    return inside(
        lab, node, f"mariadb -N --default-character-set=utf8mb4 {NO_WAITING} app -e {shlex.quote(statements)}"
    )


def everywhere(lab, query):
    """Run a query on every member, assert that the results are equal, and return the result."""
    (result,) = {root(lab, node, f"SET wsrep_sync_wait = 15; {query}") for node in NODES}
    return result


def findings(lab, kind):
    return {node: names for node in NODES if (names := agent_status(lab, node)["schema"][kind])}


def readers(lab):
    current = writer(lab)
    return [node for node in NODES if node != current]


@contextlib.contextmanager
def marker(lab, nodes, path):
    def on_each(command):
        for node in nodes:
            lab.machine(node).sh(f"{command} /var/lib/docker/volumes/galera-data/_data/{path.name}")

    on_each("touch")
    try:
        yield
    finally:
        on_each("rm -f")


def test_a_converted_table_gets_the_default_collation_on_every_member(lab):
    assert not app(
        lab,
        "CREATE TABLE converted (id INT PRIMARY KEY, tag VARCHAR(9)) CHARSET latin1",
        "ALTER TABLE converted CONVERT TO CHARACTER SET utf8mb4",
    )
    collation = everywhere(lab, "SELECT TABLE_COLLATION FROM information_schema.TABLES WHERE TABLE_NAME = 'converted'")
    assert collation == {"11.8": "utf8mb4_uca1400_ai_ci", "10.11": "utf8mb4_general_ci"}[lab.params["mariadb_version"]]


def test_a_schema_change_uses_its_own_sessions_time_zone_and_time(lab):
    assert not app(lab, "CREATE TABLE zoned (id INT PRIMARY KEY) SELECT 1 AS id")
    column = "ALTER TABLE zoned ADD {} TIMESTAMP DEFAULT '2020-01-01 12:00:00'"
    assert not app(
        lab, "SET time_zone = '+05:00'", column.format("east"), "ALTER TABLE zoned ADD made TIME(6) DEFAULT NOW(6)"
    )
    assert not app(lab, column.format("utc"))
    assert everywhere(lab, "SELECT HOUR(east), HOUR(utc), made FROM zoned").split()[:2] == ["7", "12"]


@pytest.mark.parametrize(
    "form", ["{}", 'EXECUTE IMMEDIATE "{}"', "BEGIN NOT ATOMIC {}; END", "/*!40000 {} */"], ids=range(4)
)
def test_a_random_default_is_refused_only_for_existing_rows(lab, form):
    add = form.format("ALTER TABLE random ADD IF NOT EXISTS `{}` CHAR(36) DEFAULT UUID()").format
    assert not app(
        lab, "CREATE OR REPLACE TABLE random (id INT PRIMARY KEY)", add("early"), "INSERT INTO random (id) VALUES (1)"
    )
    assert app(lab, add("late")) == [REFUSED]
    assert not app(lab, "ALTER TABLE random MODIFY early VARCHAR(40) DEFAULT UUID()")
    assert len(everywhere(lab, "SELECT * FROM random").split()) == 2
    assert not findings(lab, "uncompared")


LOCKED = ["SET autocommit = 0", "LOCK TABLES undone WRITE, seq_1_to_5000 READ"]


@pytest.mark.parametrize(
    ("start", "form"),
    [
        (["BEGIN"], "{}"),
        (["SET unique_checks = 0, foreign_key_checks = 0", "BEGIN"], "{}"),
        (LOCKED, "{}"),
        (LOCKED, "BEGIN NOT ATOMIC IF 1 THEN {}; END IF; END"),
        (LOCKED, "DO 1; {}"),
    ],
    ids=["transaction", "bulk insert", "locked", "locked in a program", "locked later in a query"],
)
def test_a_statement_that_fails_late_is_undone_on_every_member(lab, start, form):
    errors = app(
        lab,
        "CREATE OR REPLACE TABLE undone (id INT PRIMARY KEY)",
        *start,
        "INSERT INTO undone VALUES (1)",
        form.format("INSERT INTO undone SELECT 2 + seq % 4999 FROM seq_1_to_5000"),
        form.format("INSERT INTO undone with a syntax error"),
        "COMMIT",
    )
    assert errors == [1062, 1064]
    assert everywhere(lab, "SELECT id FROM undone") == "1"


@pytest.mark.parametrize(
    "body", ["SET NEW.n = 1", "IF NEW.id = 150 THEN SIGNAL SQLSTATE '45000'; END IF"], ids=range(2)
)
def test_a_streamed_statement_that_fails_after_a_trigger_aborts_its_transaction(lab, body):
    errors = app(
        lab,
        "CREATE OR REPLACE TABLE streamed (id INT PRIMARY KEY, n INT)",
        f"CREATE TRIGGER streaming BEFORE INSERT ON streamed FOR EACH ROW {body}",
        "SET wsrep_trx_fragment_unit = 'rows', wsrep_trx_fragment_size = 50",
        "BEGIN",
        "INSERT INTO streamed (id) SELECT seq % 199 FROM seq_1_to_200",
        "COMMIT",
    )
    assert errors[-1] == 1213
    assert everywhere(lab, "SELECT COUNT(*) FROM streamed") == "0"


def test_a_statement_that_fails_under_table_locks_leaves_no_rows_of_its_trigger(lab):
    errors = app(
        lab,
        "CREATE TABLE fired (id INT PRIMARY KEY); CREATE TABLE noted LIKE fired",
        "CREATE TRIGGER noting AFTER INSERT ON fired FOR EACH ROW INSERT INTO noted VALUES (NEW.id)",
        "SET autocommit = 0; LOCK TABLES fired WRITE, noted WRITE",
        "INSERT INTO fired VALUES (100)",
        "INSERT INTO fired VALUES (1), (2), (3), (1)",
        "COMMIT",
    )
    assert errors == [1062]
    assert everywhere(lab, "SELECT * FROM fired, noted").split() == ["100", "100"]


def test_a_statement_that_fails_before_its_first_row_keeps_the_transactions_earlier_rows(lab):
    errors = app(
        lab,
        "CREATE TABLE groups_of_users (id INT PRIMARY KEY) SELECT 1 AS id",
        "CREATE TABLE memberships (id INT REFERENCES groups_of_users (id), n INT, PRIMARY KEY (id, n))",
        "BEGIN",
        "INSERT INTO memberships VALUES (1, 1)",
        "INSERT INTO memberships VALUES (1, 1)",
        "INSERT INTO memberships VALUES (1, 2)",
        "UPDATE memberships SET id = 9",
        "COMMIT",
    )
    assert errors == [1062, 1452]
    assert everywhere(lab, "SELECT n FROM memberships ORDER BY n").split() == ["1", "2"]


def test_a_one_time_event_that_fails_evicts_no_member(lab):
    before = [container(lab, node) for node in NODES]
    assert not app(
        lab,
        "CREATE TABLE attempts (id INT PRIMARY KEY)",
        "CREATE EVENT failing ON SCHEDULE AT NOW() + INTERVAL 1 SECOND DO BEGIN "
        "INSERT INTO attempts VALUES (1); INSERT INTO attempts VALUES (1); END",
    )
    until(lambda: root(lab, writer(lab), "SELECT name FROM mysql.event WHERE name = 'failing'") == "")
    assert not app(lab, "INSERT INTO attempts VALUES (2)")
    assert everywhere(lab, "SELECT id FROM attempts ORDER BY id").split() == ["1", "2"]
    assert [container(lab, node) for node in NODES] == before


def test_an_explicit_streaming_transaction_commits(lab):
    assert not app(
        lab,
        "CREATE TABLE fragments (id INT PRIMARY KEY)",
        "SET wsrep_trx_fragment_unit = 'rows', wsrep_trx_fragment_size = 10",
        "BEGIN",
        "INSERT INTO fragments SELECT seq FROM seq_1_to_100",
        "COMMIT",
    )
    assert everywhere(lab, "SELECT COUNT(*) FROM fragments") == "100"


def test_new_appliers_keep_the_character_set_of_a_latin1_session(lab):
    for node in NODES:
        root(lab, node, "SET GLOBAL wsrep_slave_threads = @@wsrep_slave_threads + 4")
    tables = [f"CREATE TABLE latin{n} (id INT PRIMARY KEY, s VARCHAR(9))" for n in range(30)]
    trigger = "CREATE TRIGGER latin{0} BEFORE INSERT ON latin{0} FOR EACH ROW SET NEW.s = 'é'"
    triggers = [trigger.format(n).encode("latin1") for n in range(30)]
    assert not app(lab, "SET NAMES latin1", *tables, *triggers)
    bodies = "SELECT DISTINCT ACTION_STATEMENT FROM information_schema.TRIGGERS WHERE TRIGGER_NAME LIKE 'latin%'"
    assert everywhere(lab, bodies) == "SET NEW.s = 'é'"


@pytest.mark.parametrize(
    ("preparation", "change"),
    [
        ("DO 0", "ALTER TABLE changed WAIT 0.5 ADD b INT"),
        ("DO 0", "ALTER TABLE changed WAIT /*! +1e1 */ ADD b INT"),
        ("DO 0", "CREATE VIEW IF NOT EXISTS altered AS SELECT 2 a; ALTER TABLE changed ADD b INT"),
    ],
    ids=["fractional wait", "wait in a comment", "after a view"],
)  # fmt: skip
def test_a_rewritten_schema_change_reaches_every_member(lab, preparation, change):
    assert not app(lab, "CREATE OR REPLACE TABLE changed (id INT PRIMARY KEY)", preparation, change)
    assert everywhere(lab, "SELECT COUNT(b) FROM changed") == "0"


def test_only_a_querys_own_statements_lose_their_engine(lab):
    body = "BEGIN DO 1; CREATE TABLE scratch (a INT) ENGINE=Aria; END"
    create = "CREATE TABLE engine{} (id INT PRIMARY KEY) ENGINE=MyISAM".format
    query = f"CREATE PROCEDURE kept() {body}; {create(1)}; PREPARE s FROM 'DO 1'; EXECUTE s; {create(2)}; {create(3)}"
    with session(lab) as run:
        # With such a setting, the provider replaces the text of each CREATE TABLE.
        run("SET innodb_strict_mode = OFF")
        assert run(query) == run("CREATE TEMPORARY TABLE t (a INT); ALTER TABLE t ENGINE=Aria") == ()
        assert "ENGINE=Aria" in run("SHOW CREATE TABLE t")[0][1]
    assert everywhere(lab, "SELECT body FROM mysql.proc WHERE name = 'kept'") == body
    assert not app(lab, "DROP PROCEDURE kept")
    engines = everywhere(
        lab, "SELECT ENGINE FROM information_schema.TABLES WHERE TABLE_NAME LIKE 'engine_' AND TABLE_SCHEMA = 'app'"
    )
    assert engines.split() == ["InnoDB"] * 3


def test_permitted_statements_do_not_count_as_denied(lab):
    with session(lab) as run:
        assert (
            run(
                "DO 1; CREATE DEFINER=root@localhost VIEW counted_view AS SELECT 1; CREATE OR REPLACE VIEW counted_view AS SELECT 2"
            )
            == ()
        )
        assert run("SHOW SESSION STATUS LIKE 'Access_denied_errors'")[0][1] == "0"


@pytest.mark.parametrize(
    "created", ["VIEW foreign_view AS SELECT 1", "TRIGGER foreign_trigger AFTER DELETE ON guarded FOR EACH ROW DO 1"]
)
def test_a_foreign_definer_in_a_prepared_statement_is_refused(lab, created):
    table = "CREATE OR REPLACE TABLE guarded (id INT PRIMARY KEY)"
    assert app(lab, table, f"EXECUTE IMMEDIATE 'CREATE DEFINER=root@localhost {created}'") == [REFUSED]
    assert everywhere(lab, "SHOW TABLES LIKE 'foreign_view'; SHOW TRIGGERS LIKE 'guarded'") == ""


def test_a_time_zone_that_only_the_writer_has_fails_no_statement(lab):
    zone = "SELECT Time_zone_id INTO @id FROM mysql.time_zone_name WHERE Name = 'Europe/Berlin'"
    root(lab, writer(lab), f"{ONLY_HERE} {zone}; INSERT INTO mysql.time_zone_name VALUES ('Lab/New', @id)")
    assert not app(
        lab,
        "SET time_zone = 'Lab/New'",
        "CREATE TABLE new_zone (id INT PRIMARY KEY)",
        "INSERT INTO new_zone VALUES (7)",
    )
    assert everywhere(lab, "SELECT id FROM new_zone") == "7"


def test_replace_checks_the_foreign_key_of_a_versioned_table(lab):
    errors = app(
        lab,
        "CREATE TABLE owners (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_2",
        "CREATE TABLE owned (id INT PRIMARY KEY, owner INT REFERENCES owners (id)) WITH SYSTEM VERSIONING",
        "INSERT INTO owned VALUES (1, 1)",
        "REPLACE INTO owned VALUES (1, 2)",
        "REPLACE INTO owned VALUES (1, 9)",
    )
    assert errors == [1452]
    assert everywhere(lab, "SELECT owner FROM owned FOR SYSTEM_TIME ALL ORDER BY row_start").split() == ["1", "2"]


@pytest.mark.parametrize(
    "write",
    [
        "INSERT INTO numbered VALUES (2, 0)",
        "BEGIN NOT ATOMIC INSERT INTO numbered VALUES (2, 0); END",
        "UPDATE numbered SET id = IF(n, NEXTVAL(numbers), 2)",
    ],
)
def test_a_write_that_opens_a_sequence_without_using_it_is_replicated(lab, write):
    table = "CREATE OR REPLACE TABLE numbered (id INT PRIMARY KEY, n INT DEFAULT NEXTVAL(numbers))"
    root(lab, writer(lab), f"{AS_A_DUMP} CREATE SEQUENCE IF NOT EXISTS numbers NOCACHE; {table}")
    errors = app(
        lab,
        "INSERT INTO numbered VALUES (1, 0)",
        # This closes the sequence, as a restart does.
        "RENAME TABLE numbers TO renamed, renamed TO numbers",
        write,
    )
    assert errors == []
    assert everywhere(lab, "SELECT MAX(id) FROM numbered") == "2"


def write_during(lab, changes, write):
    """Repeat a write while schema changes run, and return its results. Some must be aborted, and none fail otherwise."""
    results = []
    with session(lab) as run, ThreadPoolExecutor() as pool:
        errors = pool.submit(app, lab, *changes)
        while not errors.done():
            results.append(run(write))
        results.append(run(write))
    assert errors.result() == []
    assert set(results) == {(), 1213}
    return results


def test_a_write_conflicts_with_a_change_to_a_table_that_its_trigger_only_opens(lab):
    before = [container(lab, node) for node in NODES]
    assert not app(
        lab,
        "CREATE TABLE counted (id INT PRIMARY KEY, n INT) SELECT 1 AS id, 0 AS n",
        "CREATE TABLE journal (id INT PRIMARY KEY)",
        "CREATE TABLE next_journal (id VARCHAR(9) PRIMARY KEY)",
        "CREATE TRIGGER note AFTER UPDATE ON counted FOR EACH ROW INSERT INTO journal SELECT 1 FROM DUAL WHERE NEW.n < 0",
    )
    swap = "RENAME TABLE journal TO swap, next_journal TO journal, swap TO next_journal"
    results = write_during(lab, [swap] * 300, "UPDATE counted SET n = n + 1")
    assert everywhere(lab, "SELECT n FROM counted") == str(results.count(()))
    assert [container(lab, node) for node in NODES] == before


def test_a_schema_change_leaves_no_damaged_trigger_in_the_sessions_that_it_aborts(lab):
    before = [container(lab, node) for node in NODES]
    # A long trigger takes long to parse.
    body = f"UPDATE fed SET n = NEW.n WHERE id IN {tuple(range(3000))}"
    assert not app(
        lab,
        "CREATE TABLE feeding (id INT PRIMARY KEY, n INT) SELECT 1 AS id, 0 AS n",
        "CREATE TABLE fed (id INT PRIMARY KEY, n INT)",
        f"CREATE TRIGGER feed AFTER UPDATE ON feeding FOR EACH ROW {body}",
    )
    changes = [
        "ALTER TABLE fed COMMENT 'a'",
        "ALTER TABLE fed COMMENT 'b'",
        "ALTER TABLE feeding COMMENT 'a'",
        "CREATE OR REPLACE TRIGGER idle BEFORE INSERT ON feeding FOR EACH ROW DO 1",
    ]
    results = write_during(lab, changes * 50, "UPDATE feeding SET n = n + 1")
    assert everywhere(lab, "SELECT n FROM feeding") == str(results.count(()))
    assert [container(lab, node) for node in NODES] == before


def test_a_trigger_is_dropped_everywhere_or_nowhere_while_its_table_is_renamed(lab):
    assert not app(
        lab,
        "CREATE TABLE moving (id INT PRIMARY KEY)",
        "CREATE TRIGGER `moving-é` AFTER DELETE ON moving FOR EACH ROW DO 1",
    )
    drop = "DROP TRIGGER IF EXISTS app.`moving-é`"
    waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO RLIKE '^(RENAME|DROP TRIGGER)'"
    node = writer(lab)
    with marker(lab, NODES, paths.NO_REMEDIES_MARKER), session(lab) as holder, ThreadPoolExecutor() as pool:
        holder("LOCK TABLES moving READ")
        renamed = pool.submit(app, lab, "RENAME TABLE moving TO moved")
        until(lambda: root(lab, node, waiting) == "1")
        dropped = pool.submit(app, lab, drop)
        until(lambda: root(lab, node, waiting) == "2")
        holder("UNLOCK TABLES")
    assert (renamed.result(), dropped.result()) == ([], [REFUSED])
    assert everywhere(lab, "SHOW TRIGGERS LIKE 'moved'").startswith("moving-é")
    assert not app(lab, drop)
    assert everywhere(lab, "SHOW TRIGGERS LIKE 'moved'") == ""


def test_a_table_with_an_invalid_foreign_key_is_not_renamed_or_copied(lab):
    """The outcome of these statements depends on when a member last started."""
    unchecked = "SET foreign_key_checks = 0"
    parent = "CREATE OR REPLACE TABLE `elder-é` (id {} PRIMARY KEY)".format
    child = "CREATE OR REPLACE TABLE heir (id INT PRIMARY KEY, ref {}, CONSTRAINT `é/1` FOREIGN KEY (ref) REFERENCES `elder-é` (id))"
    changes = [
        "RENAME TABLE `elder-é` TO swap, swap TO `elder-é`",
        "RENAME TABLE heir TO swap, swap TO heir",
        "ALTER TABLE heir FORCE, ALGORITHM=COPY",
    ]
    assert not app(lab, parent("INT"), child.format("INT"), *changes, unchecked, *changes)
    assert not app(lab, unchecked, parent("BIGINT"))
    assert app(lab, *changes, unchecked, *changes) == [REFUSED] * 6
    assert app(lab, unchecked, "OPTIMIZE TABLE heir", "REPAIR TABLE heir") == [REFUSED] * 2
    assert app(lab, "TRUNCATE `elder-é`", "DROP TABLE `elder-é`") == [REFUSED] * 2
    assert app(lab, "ALTER TABLE heir DROP CONSTRAINT IF EXISTS other, FORCE") == [REFUSED]
    # A dump replaces one table after another.
    assert not app(lab, unchecked, "ALTER TABLE `elder-é` DISABLE KEYS", child.format("BIGINT"), *changes)
    assert not app(lab, unchecked, "CREATE OR REPLACE TABLE `elder-é` (id BIGINT)")
    assert app(lab, *changes) == [REFUSED] * 3
    assert not app(lab, "ALTER TABLE heir DROP FOREIGN KEY `é/1`", *changes)
    assert "FOREIGN" not in everywhere(lab, "SHOW CREATE TABLE heir")


def test_a_statement_after_a_condition_is_the_same_on_every_member(lab):
    create = "CREATE TABLE fixed (id INT PRIMARY KEY) ROW_FORMAT=FIXED"
    assert app(lab, f"BEGIN NOT ATOMIC IF 1 THEN {create}; END IF; END") == [1005]
    assert everywhere(lab, "SHOW TABLES LIKE 'fixed'") == ""


@pytest.mark.parametrize("form", ["{}", 'EXECUTE IMMEDIATE "{}"', "SET STATEMENT sql_mode = '' FOR {}"], ids=range(3))
def test_the_application_can_grant_no_role(lab, form):
    root(
        lab,
        NODES[0],
        "CREATE OR REPLACE ROLE mighty; CREATE OR REPLACE ROLE inner_role; CREATE OR REPLACE ROLE outer_role",
    )
    root(lab, NODES[0], "GRANT inner_role TO outer_role WITH ADMIN OPTION; GRANT outer_role TO app")
    denied = ["GRANT mighty TO app", "REVOKE ADMIN OPTION FOR mighty FROM root@localhost", "GRANT PROXY ON app TO app"]
    assert app(lab, *map(form.format, denied)) == [REFUSED] * 3
    assert app(lab, form.format("GRANT `inner_role` TO app")) == [REFUSED]
    roles = everywhere(lab, "SELECT Role FROM mysql.roles_mapping WHERE User = 'app' ORDER BY 1")
    assert roles.split() == ["outer_role"]
    root(lab, NODES[0], "DROP ROLE outer_role")  # `verify` would report its ADMIN OPTION


def test_a_prepared_view_keeps_its_definer_in_every_execution(lab):
    prepare = "PREPARE again FROM 'CREATE VIEW IF NOT EXISTS repeated AS SELECT 1'"
    assert not app(lab, prepare, "EXECUTE again", "DROP VIEW repeated", "EXECUTE again")
    assert everywhere(lab, "SELECT DEFINER FROM information_schema.VIEWS WHERE TABLE_NAME = 'repeated'") == "app@%"


@pytest.mark.parametrize(
    ("definition", "execution"),
    [("PREPARE copy FROM '{}'", "EXECUTE copy"), ("CREATE PROCEDURE copy() {}", "CALL copy()")],
)
def test_a_repeated_copy_of_a_changed_table_evicts_no_member(lab, definition, execution):
    assert not app(lab, "CREATE OR REPLACE TABLE originals (id INT PRIMARY KEY)")
    copy = definition.format("CREATE OR REPLACE TABLE copies LIKE originals")
    assert not app(lab, copy, execution, "ALTER TABLE originals ADD n INT", execution)
    assert everywhere(lab, "SELECT COUNT(*) FROM information_schema.COLUMNS WHERE TABLE_NAME = 'copies'") == "2"


def test_a_procedure_alters_an_event_in_every_call(lab):
    assert not app(
        lab,
        "CREATE EVENT postponed ON SCHEDULE AT '2036-01-01' DO DO 1",
        "CREATE PROCEDURE postpone() ALTER EVENT postponed ON SCHEDULE AT '2037-01-01'",
        "CALL postpone()",
        "ALTER EVENT postponed ON SCHEDULE AT '2036-06-01'",
        f"DO '{'x' * 20_000}'",
        "CALL postpone()",
    )
    query = "SELECT DEFINER, YEAR(EXECUTE_AT) FROM information_schema.EVENTS WHERE EVENT_NAME = 'postponed'"
    assert everywhere(lab, query).split() == ["app@%", "2037"]


def test_settings_that_only_the_writer_has_reach_the_other_members(lab):
    node = writer(lab)
    root(lab, node, "SET GLOBAL time_zone = '+08:00', GLOBAL innodb_strict_mode = OFF")
    try:
        root(
            lab,
            node,
            f"{AS_A_DUMP} CREATE TABLE hours (id INT PRIMARY KEY, at TIMESTAMP, hour INT AS (HOUR(at)) STORED) "
            "ROW_FORMAT=DYNAMIC KEY_BLOCK_SIZE=4",
        )
        errors = app(lab, "INSERT INTO hours (id, at) VALUES (1, '2026-01-01 03:00:00')")
    finally:
        root(lab, node, "SET GLOBAL time_zone = DEFAULT, GLOBAL innodb_strict_mode = DEFAULT")
    assert not errors
    assert everywhere(lab, "SELECT hour FROM hours") == "3"
    assert not app(lab, "DROP TABLE hours")


@pytest.mark.parametrize(
    ("setting", "queued"),
    [
        ("DO 0", "DO 0"),
        ("SET wsrep_trx_fragment_size = 1, autocommit = 0", "DO 0"),
        ("DO 0", "CREATE TABLE queued (id INT PRIMARY KEY) SELECT 1 AS id"),
    ],
    ids=["plain", "streaming", "queued CREATE ... SELECT"],
)
def test_table_locks_do_not_deadlock_with_another_sessions_schema_change(lab, setting, queued):
    node = writer(lab)
    before = container(lab, node)
    assert not app(lab, "CREATE OR REPLACE TABLE locked (id INT PRIMARY KEY)")
    waiting = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'TRUNCATE%' AND STATE LIKE 'Waiting%'"
    with session(lab) as holder, ThreadPoolExecutor() as pool:
        holder("CREATE OR REPLACE TABLE other (id INT PRIMARY KEY)")
        holder(setting)
        holder("LOCK TABLES locked READ, other WRITE")
        change = pool.submit(app, lab, "TRUNCATE locked")
        until(lambda: root(lab, node, waiting))
        later = pool.submit(app, lab, queued)
        assert isinstance(holder("INSERT INTO other VALUES (1)"), int), "the session must be ended"
        assert change.result() == later.result() == []
    assert everywhere(lab, "SELECT COUNT(*) FROM other") == "0"
    assert container(lab, node) == before


def test_a_definition_that_differs_is_reported_until_it_is_repaired(lab):
    node = readers(lab)[0]
    assert not app(lab, "CREATE TABLE `odd-é` (id INT PRIMARY KEY)", "CREATE VIEW shown AS SELECT 1")
    everywhere(lab, "SELECT * FROM shown")
    changes = (
        "ALTER TABLE `odd-é` COMMENT 'a'; CREATE TRIGGER extra AFTER DELETE ON `odd-é` FOR EACH ROW DO 1; "
        "CREATE PROCEDURE extra() DO 1; CREATE EVENT extra ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1; RENAME TABLE shown TO hidden"
    )
    root(lab, node, f"{ONLY_HERE} {changes}")
    names = [
        "event app.extra",
        "procedure app.extra",
        "table app.odd-é",
        "trigger app.extra",
        "view app.hidden",
        "view app.shown",
    ]
    until(lambda: findings(lab, "differing") == {node: names}, why=lambda: str(findings(lab, "differing")))
    lab.book("status").expect(1, "table app.odd-é", "swarmbook explain members-differ")
    assert 'swarmbook_member_definition_differs{object="view app.shown"} 1' in inside(
        lab, node, "curl -s 127.0.0.1:9200/metrics"
    )
    repairs = "ALTER TABLE `odd-é` COMMENT ''; DROP TRIGGER extra; DROP PROCEDURE extra; DROP EVENT extra; RENAME TABLE hidden TO shown"
    root(lab, node, f"{ONLY_HERE} {repairs}")
    until(lambda: not findings(lab, "differing"))
    lab.book("status").expect(0)


def test_rows_that_may_differ_are_reported_until_they_are_compared(lab):
    assert not app(lab, "CREATE TABLE keyless SELECT seq AS n FROM seq_1_to_3")
    root(lab, writer(lab), f"EXECUTE IMMEDIATE 'ALTER TABLE keyless {ORDER_IS_COMPARED} ADD id SERIAL PRIMARY KEY'")
    until(lambda: findings(lab, "uncompared") == {node: ["app.keyless"] for node in NODES})
    lab.book("status").expect(1, "app.keyless")
    lab.book("verify").expect(0)
    assert findings(lab, "uncompared")
    lab.book("verify", "--deep").expect(0)
    until(lambda: not findings(lab, "uncompared"))


def test_a_history_that_can_differ_is_reported(lab):
    period = "s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)"
    tables = {
        "cascaded": ", FOREIGN KEY (id) REFERENCES owners (id) ON DELETE CASCADE) WITH SYSTEM VERSIONING",
        "numbered": f", {period}) WITH SYSTEM VERSIONING",
        "rotated": ") WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME INTERVAL 1 HOUR AUTO",
        "owners": ") WITH SYSTEM VERSIONING",
    }
    created = "; ".join(f"CREATE TABLE {name} (id INT PRIMARY KEY{rest}" for name, rest in tables.items())
    root(lab, writer(lab), f"{AS_A_DUMP} {created}")
    until(lambda: [len(names) for names in findings(lab, "uncompared").values()] == [3] * len(NODES))
    named = "table app.cascaded, table app.numbered, table app.rotated"
    lab.book("verify", "--only", "08").refused(1, named, "swarmbook explain unsafe-history")
    assert not app(lab, "DROP TABLE cascaded, numbered", "ALTER TABLE rotated REMOVE PARTITIONING")
    until(lambda: not findings(lab, "uncompared"))
    assert not app(lab, "DROP TABLE rotated, owners")


def count_alarms(lab):
    logs = (lab.machine(node).sh(f"docker logs {container(lab, node)}") for node in NODES)
    return sum(log.count("agent: definitions that differ") for log in logs)


def test_a_lagging_member_a_sessions_quotes_and_an_online_index_are_no_alarm(lab):
    before = count_alarms(lab)
    node = readers(lab)[0]
    assert not app(lab, "CREATE TABLE indexed (id INT PRIMARY KEY, n INT) SELECT seq id, seq n FROM seq_1_to_50000")
    everywhere(lab, "SELECT COUNT(*) FROM indexed")
    with ThreadPoolExecutor() as pool:
        lock = pool.submit(root, lab, node, "LOCK TABLES indexed READ; DO SLEEP(12)")
        until(lambda: root(lab, node, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"))
        assert not app(lab, "ALTER TABLE indexed ADD late INT")
        assert not root(lab, node, "SHOW COLUMNS FROM indexed LIKE 'late'")
        lock.exception()
    writer(lab)
    trigger = "CREATE TRIGGER unquoted AFTER DELETE ON indexed FOR EACH ROW DO 1"
    assert not app(lab, "SET sql_mode = ANSI_QUOTES, sql_quote_show_create = OFF", trigger)
    lab.book("alter", "CREATE INDEX online ON indexed (n)", "--max-pause", "0").expect(0)
    until(lambda: len({agent_status(lab, each)["schema"]["digest"] for each in NODES}) == 1)
    assert count_alarms(lab) == before


def test_a_member_in_the_middle_of_a_schema_change_is_no_alarm(lab):
    before = count_alarms(lab)
    node = readers(lab)[0]
    root(lab, writer(lab), "CREATE DATABASE many; GRANT ALL ON many.* TO app")
    assert not app(lab, *(f"CREATE TABLE many.t{number} (id INT PRIMARY KEY)" for number in range(500)))
    until(lambda: len({agent_status(lab, each)["schema"]["digest"] for each in NODES}) == 1)
    with ThreadPoolExecutor() as pool:
        lock = pool.submit(root, lab, node, "LOCK TABLES many.t1 READ; DO SLEEP(20)")
        until(lambda: root(lab, node, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"))
        root(lab, writer(lab), "DROP DATABASE many")
        lock.exception()
    assert everywhere(lab, "SHOW DATABASES LIKE 'many'") == ""
    until(lambda: len({agent_status(lab, each)["schema"]["digest"] for each in NODES}) == 1)
    assert count_alarms(lab) == before


def provoke_deadlock(lab):
    """Create a trigger on a child table and write to its parent, while the readers are busy with a large insert."""
    assert not app(
        lab,
        "DROP TABLE IF EXISTS child, parent",
        "CREATE TABLE parent (id INT PRIMARY KEY)",
        "CREATE TABLE child (id INT PRIMARY KEY, parent INT REFERENCES parent (id) ON UPDATE CASCADE)",
    )
    everywhere(lab, "SELECT * FROM child")
    assert not app(
        lab,
        "INSERT INTO child SELECT seq, NULL FROM seq_1_to_50000",
        "CREATE TRIGGER stamp BEFORE INSERT ON child FOR EACH ROW DO 1",
        "INSERT INTO parent VALUES (1)",
    )


def test_appliers_do_not_overtake_a_schema_change(lab):
    before = [container(lab, node) for node in NODES]
    provoke_deadlock(lab)
    assert everywhere(lab, "SELECT id FROM parent") == "1"
    assert [container(lab, node) for node in NODES] == before


def test_generated_sessions_keep_the_members_equal(lab):
    assert_sessions_pass(lab, statements=STATEMENTS, seed=SEED)
