"""Every copy of the data has the rows of a standalone server: the members, a standby, a migration and a replay."""

import os

import pytest

from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import ensure_image
from swarmbook.images.pins import recipe_of
from swarmbook.params import Params

from .generated.copies import CopyStopped, running_copies
from .generated.copy_search import search_copies
from .generated.servers import script_of
from .plain_servers import servers_of

STATEMENTS = int(os.environ.get("SWARMBOOK_GENERATED_STATEMENTS", "900"))
SEED = int(os.environ.get("SWARMBOOK_GENERATED_SEED", "1"))
FIRST_BATCH = int(os.environ.get("SWARMBOOK_GENERATED_FIRST_BATCH", "0"))
KEEP_GOING = os.environ.get("SWARMBOOK_GENERATED_KEEP_GOING") == "1"
#: Another member image to test, such as that of an earlier commit. SWARMBOOK_TEST_SERIES must name its series.
IMAGE = os.environ.get("SWARMBOOK_TEST_IMAGE")
#: Options for the members of the generated sessions, such as those of an earlier commit.
SETTINGS = os.environ.get("SWARMBOOK_TEST_SETTINGS", "").split()
SERIES = [
    pytest.param(series, marks=[] if series == "11.8" else [pytest.mark.long])
    for series in os.environ.get("SWARMBOOK_TEST_SERIES", "11.8 10.11").split()
]
pytestmark = pytest.mark.timeout(3600)

TABLE = "(id INT PRIMARY KEY, n INT, KEY (n))"
NO_CHECKS = "SET foreign_key_checks = 0, unique_checks = 0"
NO_CHECKS_FOR = "SET STATEMENT foreign_key_checks = 0, unique_checks = 0 FOR"
UPSERT = "INSERT INTO {t} VALUES (1, 1), (2, 2), (1, 3) ON DUPLICATE KEY UPDATE n = 10"
#: Statements that load the empty table {t}, and the number and the sum of its values afterwards.
LOADS = {
    "one_row": ([NO_CHECKS, "INSERT INTO {t} VALUES (1, 7)"], (1, 7)),
    "many_events": ([NO_CHECKS, "INSERT INTO {t} SELECT seq, 2 FROM seq_1_to_5000"], (5000, 10000)),
    "no_foreign_keys": (["SET foreign_key_checks = 0", "INSERT INTO {t} SELECT seq, 2 FROM seq_1_to_500"], (500, 1000)),
    "dump": (
        [
            NO_CHECKS, "LOCK TABLES {t} WRITE", "ALTER TABLE {t} DISABLE KEYS", "SET autocommit = 0",
            "INSERT INTO {t} VALUES (1, 1), (2, 2)", "INSERT INTO {t} VALUES (3, 3)", "ALTER TABLE {t} ENABLE KEYS",
            "UNLOCK TABLES",
        ],
        (3, 6),
    ),
    "many_statements": (
        [
            NO_CHECKS, "BEGIN", "INSERT INTO {t} SELECT seq, 1 FROM seq_1_to_3000", "INSERT INTO {t} VALUES (0, 5)",
            "SAVEPOINT a", "UPDATE {t} SET n = 9 WHERE id = 1", "DELETE FROM {t} WHERE id = 2", "COMMIT",
        ],
        (3000, 3012),
    ),
    "checks_return": (
        [
            NO_CHECKS, "BEGIN", "INSERT INTO {t} VALUES (1, 1)", "SET foreign_key_checks = 1",
            "INSERT INTO {t} VALUES (2, 2)", "COMMIT",
        ],
        (2, 3),
    ),
    "upsert": (["SET foreign_key_checks = 0", UPSERT], (2, 12)),
    "replaced": (["SET foreign_key_checks = 0", "REPLACE INTO {t} VALUES (1, 1), (2, 2), (1, 3)"], (2, 5)),
    "selected": (
        [NO_CHECKS, "DROP TABLE {t}", "CREATE TABLE {t} " + TABLE + " SELECT seq AS id, 2 AS n FROM seq_1_to_500"],
        (500, 1000),
    ),
    "prepared": (["EXECUTE IMMEDIATE '" + NO_CHECKS_FOR + " INSERT INTO {t} VALUES (1, 1), (2, 2)'"], (2, 3)),
    "numbered": (
        ["ALTER TABLE {t} MODIFY id INT AUTO_INCREMENT", NO_CHECKS_FOR + " INSERT INTO {t} (n) VALUES (1), (2), (3)"],
        (3, 6),
    ),
    "triggered": (
        [
            "CREATE TABLE origin (id INT PRIMARY KEY)",
            "CREATE TRIGGER copied AFTER INSERT ON origin FOR EACH ROW INSERT INTO {t} VALUES (NEW.id, 4)",
            NO_CHECKS_FOR + " INSERT INTO origin VALUES (1), (2)",
        ],
        (2, 8),
    ),
}  # fmt: skip
#: A replica of a plain server, with or without Galera, cannot apply this load.
UNCHECKED_UPSERT = {"unchecked_upsert": ([NO_CHECKS, UPSERT], (2, 12))}
DUPLICATE_KEY = 1062


@pytest.fixture(scope="module", params=SERIES)
def series(request):
    return request.param


@pytest.fixture(scope="module")
def servers(docker_engine, series):
    image = IMAGE or ensure_image(ensure_engine(), recipe_of(Params(mariadb_version=series), "galera"))[0]
    with servers_of(docker_engine, image, corrections=True) as servers:
        yield servers


def load_tables(server, loads):
    for name, (statements, _) in loads.items():
        server.rows(f"CREATE TABLE {name} {TABLE}")
        server.load("test", script_of(statement.format(t=name) for statement in statements))


def assert_loaded(server, loads):
    query = "SET STATEMENT wsrep_sync_wait = 1 FOR SELECT COUNT(*), SUM(n) FROM {}"
    actual = {name: server.rows(query.format(name))[0] for name in loads}
    assert actual == {name: values for name, (_, values) in loads.items()}, server.name


def bulk_inserts(server):
    return int(server.rows("SHOW STATUS LIKE 'Innodb_bulk_operations'")[0][1])


def test_rows_that_are_loaded_without_checks_reach_every_copy_of_a_cluster(servers, series):
    loads = LOADS | UNCHECKED_UPSERT
    with running_copies(servers, series) as copies:
        writer, reader = copies.start_cluster("source", "writer", "reader")
        standby = copies.start_cluster("standby", "replica", "other member", is_standby=True)
        way_back = copies.start_plain_server("old server")
        copies.replicate(standby[0], reader)
        copies.replicate(way_back, reader)
        load_tables(writer, loads)
        copies.catch_up()
        for server in (writer, reader, *standby, way_back, copies.replay(reader)):
            assert_loaded(server, loads)


def test_rows_that_a_plain_server_loads_without_checks_reach_a_migrating_cluster(servers, series):
    with running_copies(servers, series) as copies:
        source = copies.start_plain_server("old server", "log_bin=binlog", "binlog_format=ROW")
        replica, other = copies.start_cluster("target", "replica", "other member")
        copies.replicate(replica, source)
        load_tables(source, LOADS)
        copies.catch_up()
        assert bulk_inserts(replica) > 0
        for server in (source, replica, other):
            assert_loaded(server, LOADS)
        load_tables(source, UNCHECKED_UPSERT)
        with pytest.raises(CopyStopped, match="Can't find record"):
            copies.catch_up()


def test_a_failed_load_keeps_the_transactions_earlier_rows_on_every_member(servers, series):
    with running_copies(servers, series) as copies:
        writer, reader = copies.start_cluster("source", "writer", "reader")
        writer.rows(f"CREATE TABLE t {TABLE}")
        writer.rows("BEGIN")
        writer.rows(f"{NO_CHECKS_FOR} INSERT INTO t VALUES (1, 7)")
        assert writer.error_of(f"{NO_CHECKS_FOR} INSERT INTO t VALUES (2, 2), (2, 2)") == DUPLICATE_KEY
        writer.rows("COMMIT")
        for member in (writer, reader):
            assert_loaded(member, {"t": ([], (1, 7))})


def test_the_other_members_of_a_standby_apply_sequence_changes_and_selected_tables(servers, series):
    """The tables are created several times, because a fault depends on which applier gets the next change."""
    statements = ["CREATE SEQUENCE numbers NOCACHE", "DO NEXTVAL(numbers)", "DO NEXTVAL(numbers)"]
    expected = {}
    for number in range(6):
        for name, rows in ((f"filled{number}", 2000), (f"empty{number}", 0)):
            statements.append(f"CREATE TABLE {name} {TABLE} SELECT seq AS id, 1 AS n FROM seq_1_to_2000 LIMIT {rows}")
            statements.append(f"INSERT INTO {name} VALUES (0, 1)")
            expected[name] = [], (rows + 1, rows + 1)
    with running_copies(servers, series) as copies:
        members = copies.start_cluster("source", "writer", "reader")
        members[0].load("test", script_of(statements))
        for source in members:
            names = f"replica of the {source.name}", f"peer of the replica of the {source.name}"
            replica, peer = copies.start_cluster(source.name, *names, is_standby=True)
            copies.replicate(replica, source)
            copies.catch_up()
            assert_loaded(peer, expected)
            assert peer.rows("SELECT next_not_cached_value FROM numbers") == [(3,)]


def test_a_standby_keeps_its_members_after_a_drop_that_partly_fails(servers, series):
    with running_copies(servers, series) as copies:
        (source,) = copies.start_cluster("source", "writer")
        replica, peer = copies.start_cluster("standby", "replica", "peer", is_standby=True)
        copies.replicate(replica, source)
        for kind, definition in (("TABLE", TABLE), ("SEQUENCE", "NOCACHE")):
            source.rows(f"CREATE {kind} dropped {definition}")
            assert source.error_of(f"DROP {kind} missing, dropped")
        source.rows(f"CREATE TABLE t {TABLE} SELECT 1 AS id, 7 AS n")
        copies.catch_up()
        for member in (replica, peer):
            assert_loaded(member, {"t": ([], (1, 7))})
            assert member.rows("SHOW TABLES") == [("t",)]


def test_a_replay_of_the_writers_log_has_a_change_from_a_session_with_two_phase_logging(servers, series):
    with running_copies(servers, series) as copies:
        (writer,) = copies.start_cluster("source", "writer")
        writer.rows("CREATE TABLE t (id INT PRIMARY KEY)")
        writer.rows("INSERT INTO t VALUES (1)")
        writer.rows("SET binlog_alter_two_phase = ON")
        writer.rows("ALTER TABLE t ADD n INT DEFAULT 7")
        assert_loaded(copies.replay(writer), {"t": ([], (1, 7))})


def test_a_standby_applies_a_sequence_change_from_a_session_with_minimal_row_images(servers, series):
    with running_copies(servers, series) as copies:
        (source,) = copies.start_cluster("source", "writer")
        (replica,) = copies.start_cluster("standby", "replica", is_standby=True)
        copies.replicate(replica, source)
        for statement in ("CREATE SEQUENCE numbers NOCACHE", "SET binlog_row_image = MINIMAL", "DO NEXTVAL(numbers)"):
            source.rows(statement)
        copies.catch_up()
        assert replica.rows("SELECT next_not_cached_value FROM numbers") == [(2,)]


def test_generated_sessions_give_every_copy_the_contents_of_a_standalone_server(servers, series):
    report = search_copies(
        servers,
        series,
        statements=STATEMENTS,
        seed=SEED,
        first_batch=FIRST_BATCH,
        keep_going=KEEP_GOING,
        settings=SETTINGS,
    )
    assert not report.failures, "\n".join(report.failures)
    assert report.succeeded > report.statements / 2
