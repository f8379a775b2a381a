"""Import dumps and migrate real MariaDB and MySQL servers into one cluster."""

import contextlib
import gzip
import itertools
import shlex
import signal
import threading
from dataclasses import replace

import pymysql
import pytest

from swarmbook.record.reader import read_record

from . import sources
from .conftest import ROOT, free_ports, until
from .interruptions import interrupt_and_finish, planned_points
from .receivers import outside_address
from .releases import Release
from .sources import ENVIRONMENT, LOGGING, PASSWORD
from .test_applications import WordPress, folder, run  # noqa: F401
from .test_endpoint import NODES, WRITER, agent_status, container, inside, writer
from .writer import ask, connect

pytestmark = pytest.mark.long
SHOP = r"""SET GLOBAL event_scheduler = ON;
CREATE DATABASE app CHARACTER SET utf8mb4; CREATE DATABASE other; USE app;
CREATE TABLE other.log (id INT AUTO_INCREMENT PRIMARY KEY);
CREATE TABLE orders (id INT PRIMARY KEY);
CREATE TABLE counted (id INT COMMENT 'it''s') ENGINE=MyISAM ROW_FORMAT=FIXED;
CREATE TABLE `o``dd é` (id INT AUTO_INCREMENT PRIMARY KEY, f FLOAT, d DOUBLE, j JSON, b BIT(9), l VARCHAR(9) CHARSET latin1,
  x BLOB, e ENUM('é', '1'), p POINT, t TIMESTAMP(3) NULL DEFAULT CURRENT_TIMESTAMP(3), twice INT AS (d > 1) STORED);
INSERT INTO `o``dd é` (f, d, j, b, l, x, e, p) VALUES
  (1234567, 1e-300, '{"b": 1,  "a": "🦭;"}', 257, x'80ff', x'00275c0a0d1ae2', 'é', POINT(1, 2)),
  (NULL, 0.1, NULL, NULL, 'NULL', 'DEFINER=root', '1', NULL);
INSERT INTO orders VALUES (-1); INSERT INTO counted VALUES (-1);
CREATE VIEW z AS SELECT id FROM orders; CREATE VIEW a AS SELECT id FROM z;
CREATE TRIGGER counting AFTER INSERT ON orders FOR EACH ROW BEGIN INSERT INTO counted VALUES (NEW.id); END;
CREATE PROCEDURE put(n INT) BEGIN INSERT INTO orders VALUES (n); END;
CREATE EVENT daily ON SCHEDULE EVERY 1 DAY STARTS '2036-01-01' DO DELETE FROM orders WHERE id = -9"""
VALUES = "SELECT d, HEX(b), HEX(l), HEX(x), e, HEX(p), twice, JSON_UNQUOTE(JSON_EXTRACT(j, '$.a')) FROM app.`o``dd é`"


@pytest.fixture(scope="module")
def lab(make_lab):
    native = {"mariadb_password_plugin": "mysql_native_password"}
    return make_lab(
        NODES, lab_disk_gb=5, endpoint_writer_port=WRITER, with_endpoint=True, mariadb_binlog_days=1, **native
    )


@pytest.fixture(scope="module")
def address(docker_engine):
    with outside_address(docker_engine) as found:
        yield found


@pytest.fixture
def empty(lab):
    lab.ensure_built()
    root(lab, "DROP TABLE IF EXISTS swarmbook.following, swarmbook.journal; CREATE OR REPLACE DATABASE app")
    writer(lab)


def root(lab, statements, node=NODES[0]):
    return inside(lab, node, f"mariadb -N -e {shlex.quote(f'SET NAMES utf8mb4, wsrep_sync_wait = 7; {statements}')}")


def everywhere(lab, query):
    """Assert that a query has the same result on every member, and return that result."""
    results = {root(lab, f"USE app; {query}", node) for node in NODES}
    assert len(results) == 1, results
    return results.pop()


def app(lab, statement):
    return ask(lab, NODES[0], statement, at=WRITER)


def killed_after(statement, package=ROOT):
    """Return the environment of a run that is killed after a statement."""
    return {**ENVIRONMENT, "PYTHONPATH": f"{ROOT}/tests/live/kill_hook:{package}", "KILL_AFTER_SQL": statement}


def migrate(lab, source, stage, *options, env=ENVIRONMENT):
    return lab.book("migrate", *source.options, "--database", "app", "--stage", stage, *options, env=env)


def checks(lab):
    return {check.name: check for _, check in read_record(lab.runs[-1]).checks}


def prepared(source, privileges="ALL"):
    source.root(SHOP)
    source.grant("migrator", f"{privileges} ON *.*")
    source.grant("app", "ALL ON app.*")
    return source


def enable_imported_event(lab):
    assert app(lab, "SELECT STATUS FROM information_schema.EVENTS") == [("DISABLED",)]
    statement = checks(lab)["event app.daily"].seen.partition("as root: ")[2]
    lab.book("sql", "--root", statement).expect(0)


def assert_usable(lab, source):
    assert app(lab, VALUES) == source.root(VALUES)
    app(lab, "CALL put(-2)")
    rows = "SELECT COUNT(*) FROM app.a JOIN app.counted USING (id) WHERE id < 0"
    assert [root(lab, rows, node) for node in NODES] == ["2"] * 3
    assert app(lab, "SELECT STATUS, DEFINER FROM information_schema.EVENTS") == [("ENABLED", "app@%")]


@contextlib.contextmanager
def ordering(lab, *servers):
    """Insert rows on whichever server is writable. Assert that each member has every acknowledged row once."""
    journal, done = [], threading.Event()
    login = {"user": "app", "password": PASSWORD.encode(), "database": "app", "autocommit": True, "ssl_disabled": True}

    def write():
        numbers = itertools.count(1)
        for each in itertools.takewhile(lambda _: not done.is_set(), itertools.cycle([*servers, None])):
            with (
                contextlib.suppress(pymysql.MySQLError),
                pymysql.connect(host=each.host, port=each.port, **login)
                if each
                else connect(lab, NODES[0], WRITER) as session,
            ):
                while not done.wait(0.05):
                    session.query(f"INSERT INTO orders VALUES ({(number := next(numbers))})")
                    journal.append(number)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
        count = len(journal)
        until(lambda: len(journal) > count + 5)
    finally:
        done.set()
        thread.join()
    for node in NODES:
        kept = root(lab, "SELECT id FROM app.orders JOIN app.counted USING (id)", node).split()
        assert len(kept) == len(set(kept)) and set(journal) <= set(map(int, kept))


def kill_replica(lab):
    node = next(node for node in NODES if "state" in agent_status(lab, node)["standby"])
    before = container(lab, node)
    lab.machine(node).sh(f"docker kill {before}")
    until(lambda: container(lab, node) not in ("", before), pause=1)
    until(lambda: lab.book("status").code == 0, pause=5)
    assert "state" not in agent_status(lab, node)["standby"]


def test_an_assessment_needs_no_cluster_and_changes_nothing(lab, tmp_path):
    with sources.mysql("8.4", tmp_path) as source:
        prepared(source, "SELECT, SHOW VIEW, TRIGGER, EVENT")
        source.root("CREATE TABLE app.names (n CHAR(9) COLLATE utf8mb4_ja_0900_as_cs PRIMARY KEY, KEY ((LOWER(n))))")
        before = source.root("SELECT @@gtid_executed")
        migrate(lab, source, "assess").expect(1)
        assert source.root("SELECT @@gtid_executed") == before
        assert {each.seen for each in checks(lab).values() if not each.ok} == {"utf8mb4_ja_0900_as_cs", "app.names"}
        notes = [each.seen for each in checks(lab).values()]
        assert notes.count("app.counted") == 2 and {"root@localhost", "app.o`dd é.j"} <= set(notes)
        assert any("app@% (caching_sha2_password)" in each for each in notes)
        lab.book("migrate", *source.options, env={"SOURCE_PASSWORD": "not-the-right-one"}).refused(3, "1045")
    migrate(lab, source, "assess").refused(3, "2003")


@pytest.mark.parametrize("series", ["5.7", "8.0", "8.4"])
def test_mysql_is_copied_offline_or_imported(lab, empty, tmp_path, series):
    members = [container(lab, node) for node in NODES]
    with sources.mysql(series, tmp_path) as source:
        prepared(source, "SELECT, SHOW VIEW, TRIGGER, EVENT")
        source.root(
            "CREATE TABLE app.words (id INT /*!80023 INVISIBLE */, word CHAR(9) PRIMARY KEY) CHARSET utf8;"
            "INSERT INTO app.words (word) VALUES ('Buße'), ('Busse')"
        )
        words = "SELECT * FROM app.words WHERE word = 'Busse'"
        migrate(lab, source, "replicate").refused(2, "--stage copy")
        migrate(lab, source, "copy").expect(0)
        assert app(lab, words) == source.root(words)
        assert app(lab, "SELECT MAX(f + 0e0) FROM `o``dd é`") == [(1234567,)]
        assert_usable(lab, source)
        (file := tmp_path / "all.sql.gz").write_bytes(gzip.compress(source.dump("--databases", "mysql", "app")))
        lab.book("migrate", "--dump", str(file)).refused(2, "DESTROY", "app.orders")
        lab.book("migrate", "--dump", str(file), "--yes").expect(0)
        enable_imported_event(lab)
        assert app(lab, words) == source.root(words)
        assert_usable(lab, source)
    assert [container(lab, node) for node in NODES] == members


def test_an_import_is_complete_only_after_its_last_statement(lab, empty, address, tmp_path):
    with sources.mariadb("11.8", address, tmp_path / "source", *LOGGING) as source:
        prepared(source).root(
            "USE app; CREATE SEQUENCE s; CREATE TABLE big (id INT PRIMARY KEY) SELECT seq id FROM seq_1_to_400000"
        )
        dump, file = source.dump("--master-data", "--gtid", "app"), tmp_path / "app.sql"
        file.write_bytes(dump[: dump.index(b"UNLOCK TABLES")])
        lab.book("migrate", "--dump", str(file)).refused(2, "swarmbook explain dump-invalid")
        assert app(lab, "SHOW TABLES") == []
        file.write_bytes(dump)
        running = lab.start("migrate", "--dump", str(file))
        running.until(lambda: ("big",) in app(lab, "SHOW TABLES"))
        running.send(signal.SIGINT).expect(130)
        until(lambda: lab.book("migrate", "--dump", str(file), "--yes").code == 0)
        enable_imported_event(lab)
        assert app(lab, "SELECT COUNT(*), NEXTVAL(s) FROM big") == [(400_000, 1)]
        assert_usable(lab, source)
    lab.book("migrate", "--dump", str(file)).expect(0)
    assert app(lab, "SELECT COUNT(*) FROM orders") == [(2,)], "a repeated import changes nothing"
    lab.book("verify", "--deep").expect(0)


def test_a_live_application_moves_from_10_11_and_can_go_back(lab, empty, address, tmp_path, run, folder):  # noqa: F811
    with sources.mariadb("10.11", address, tmp_path / "source", *LOGGING) as source:
        prepared(source)
        old = ["env", f"DB_HOST={source.host}", f"DB_PORT={source.port}", f"DB_PASSWORD={PASSWORD}"]

        def on_source(php, option, code, **options):  # the source has no TLS
            return run(*old, php, option, f"error_reporting(0); define('MYSQL_CLIENT_FLAGS', 0); {code}", **options)

        migrate(lab, replace(source, tls={}), "replicate").refused(3, "migrate_tls=optional")
        blog = WordPress(on_source, folder)
        with ordering(lab, source):
            blog.add("Before")
            migrate(lab, source, "replicate").expect(0)
            with pytest.raises(pymysql.OperationalError):
                app(lab, "INSERT INTO orders VALUES (-5)")
            blog.add("During")
            source.root("INSERT INTO other.log VALUES (); CREATE TABLE other.more (id INT)")
            kill_replica(lab)
            migrate(lab, source, "cutover").refused(2, "PROMOTE")
            migrate(lab, source, "cutover", "--yes").expect(0)
        assert float(checks(lab)["write pause"].seen.split()[0]) > 0
        blog.run = run
        blog.add("After")
        assert sorted(blog.search().split()) == ["After", "Before", "During"]
        assert_usable(lab, source)
        until(lambda: source.root("SELECT id FROM app.orders") == app(lab, "SELECT id FROM orders"), timeout=60)
        assert source.root("SELECT COUNT(*) FROM app.wp_posts WHERE post_title = 'After'") == [(1,)]
        migrate(lab, source, "cutover").expect(0)
        source.root("INSERT INTO app.orders VALUES (-7)")
        migrate(lab, source, "cutover").expect(1)
    lab.book("verify", "--deep").expect(0)
    assert not any(
        PASSWORD[:16] in file.read_text(errors="replace") for file in lab.home.rglob("*.*") if file.is_file()
    )
    leftover = f"grep -rlF {PASSWORD[:16]} /var/lib/docker/volumes/galera-data /var/lib/docker/containers"
    assert [lab.machine(node).try_sh(leftover)[1] for node in NODES] == [""] * 3


def test_the_advice_finishes_each_killed_stage(lab, empty, address, tmp_path, monkeypatch):
    monkeypatch.setenv("SOURCE_PASSWORD", PASSWORD)

    def interrupt(stage):
        values = {
            "migrate_from": [source.options[1]],
            "migrate_password": source.options[3],
            "migrate_databases": ["app"],
            "migrate_stage": stage,
            **source.tls,
        }
        words = ["migrate", *source.options, "--database", "app", "--stage", stage]
        # The cluster stays read-only after the way back.
        interrupt_and_finish(lab, words, planned_points(lab, "migrate", values), stage, degraded=stage == "back")

    with sources.mariadb("11.8", address, tmp_path / "source", *LOGGING, "--gtid-domain-id=5") as source:
        prepared(source)
        with ordering(lab, source):
            interrupt("replicate")
            interrupt("cutover")
        interrupt("back")
        ids = {str(number) for (number,) in source.root("SELECT id FROM app.orders")}
        assert ids == set(everywhere(lab, "SELECT id FROM orders").split())
        with source.connect("app", "app") as session:
            session.query("INSERT INTO orders VALUES (-8)")
        interrupt("abandon")
    writer(lab)
    app(lab, "INSERT INTO orders VALUES (-9)")
    lab.book("verify").expect(0)


def test_a_cutover_from_11_8_is_refused_until_it_is_safe(lab, empty, address, tmp_path):
    with sources.mariadb("11.8", address, tmp_path / "source", *LOGGING, "--gtid-domain-id=1") as source:
        migrate(lab, prepared(source), "replicate").expect(0)
        # Lock the replica out, and purge a binary log that the replica still needs.
        source.root("SET sql_log_bin = 0; ALTER USER migrator ACCOUNT LOCK; KILL USER migrator")
        source.root("SET GLOBAL slave_connections_needed_for_purge = 0; INSERT INTO app.orders VALUES (0); FLUSH LOGS")
        until(lambda: len(source.root("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY; SHOW BINARY LOGS")) == 1)
        source.root("SET sql_log_bin = 0; ALTER USER migrator ACCOUNT UNLOCK")
        migrate(lab, source, "cutover", "--yes").refused(3, "1236", "--stage abandon")
        migrate(lab, source, "abandon", "--yes").expect(0)
        with ordering(lab, source):
            migrate(lab, source, "replicate", "--yes").expect(0)
            source.root("SET sql_log_bin = 0; UPDATE app.`o``dd é` SET f = f + 1")
            migrate(lab, source, "cutover", "--yes").refused(3, "app.o`dd é", "swarmbook explain copy-differs")
            source.root("SET sql_log_bin = 0; UPDATE app.`o``dd é` SET f = f - 1")
            with source.connect("migrator", "app"):
                migrate(lab, source, "cutover", "--yes").refused(3, "migrator", "swarmbook explain source-writable")
            assert source.root("SELECT @@read_only") == [(0,)]
            migrate(lab, source, "cutover", "--yes").expect(0)
        assert_usable(lab, source)


def test_a_repeated_copy_compares_rows_and_definitions_again(lab, empty, address, tmp_path):
    with sources.mariadb("11.8", address, tmp_path, "--default-time-zone=+09:00", "--sql-mode=") as source:
        source.grant("migrator", "ALL ON *.*")
        source.root(
            """CREATE DATABASE app CHARSET latin1; USE app; CREATE FUNCTION charset_of(s TEXT) RETURNS TEXT RETURN CHARSET(s);
            ALTER DATABASE app CHARSET utf8mb4; CREATE TABLE gone (id INT PRIMARY KEY);
            CREATE TABLE t (İl INT PRIMARY KEY, mood CHAR(1) NOT NULL DEFAULT '🦭', f FLOAT DEFAULT 1234567);
            INSERT INTO t (İl) VALUES (1); CREATE EVENT forgotten ON SCHEDULE EVERY 1 SECOND DO DELETE FROM t;
            SET NAMES utf8mb4 COLLATE utf8mb4_bin; CREATE VIEW v AS SELECT 'a' = 'A' same"""
        )
        migrate(lab, source, "copy").expect(0)
        assert {"different time_zone", "different sql_mode", "dormant events"} <= set(checks(lab))
        query = "SELECT same, charset_of(''), DEFAULT(mood), DEFAULT(f) + 0e0 FROM t, v"
        assert everywhere(lab, query).split() == ["0", "latin1", "🦭", "1234567"]
        assert app(lab, "SELECT STATUS FROM information_schema.EVENTS") == [("DISABLED",)]
        migrate(lab, source, "copy", "--yes").expect(0, "--again")
        source.root("ALTER VIEW app.v AS SELECT 7 same; DROP TABLE app.gone")
        migrate(lab, source, "copy", "--yes").refused(3, "app.v", "app.gone", "--again")
        source.root("UPDATE app.t SET mood = 'x'")
        migrate(lab, source, "copy", "--yes").refused(3, "app.t", "mood", "--again")
        migrate(lab, source, "copy", "--again").refused(2, "DESTROY", "app.gone")
        migrate(lab, source, "copy", "--again", "--yes").expect(0)
        assert everywhere(lab, "SELECT same, mood FROM t, v; SHOW TABLES").split() == ["7", "x", "t", "v"]


def test_the_assessment_finds_filters_grouped_ids_and_other_databases(lab, empty, address, tmp_path):
    with sources.mariadb("11.8", address, tmp_path, *LOGGING, "--binlog-do-db=other") as source:
        migrate(lab, prepared(source), "replicate").refused(2, "binlog_do_db")
        source.root("CREATE TRIGGER app.logged AFTER DELETE ON app.orders FOR EACH ROW INSERT INTO other.log VALUES ()")
        migrate(lab, source, "copy", "--database", "other").refused(2, "app.logged", "mariadb_grants")
        source.root("CREATE TABLE app.t (a INT, b INT AUTO_INCREMENT, PRIMARY KEY (a, b)) ENGINE=MyISAM")
        migrate(lab, source, "assess").expect(1, "app.logged")
        assert [check.seen for check in checks(lab).values() if not check.ok] == ["app.t.b"]
    assert app(lab, "SHOW TABLES") == []


def test_only_one_side_accepts_writes_even_after_the_source_restarts(lab, empty, address, tmp_path):
    event = "SELECT STATUS, DEFINER FROM information_schema.EVENTS"
    options = (*LOGGING, "--gtid-domain-id=3", "--event-scheduler=ON")
    with sources.mariadb("11.8", address, tmp_path, *options, verified=True) as source:
        prepared(source).root("CREATE USER retired ACCOUNT LOCK")
        migrate(lab, source, "replicate").expect(0)
        migrate(lab, source, "cutover").refused(2, "PROMOTE", "app@%", "app.daily", "migrator@%")
        with source.connect("app", "app") as pooled:
            migrate(lab, source, "cutover", "--yes").expect(0)
            with pytest.raises(pymysql.OperationalError):
                pooled.query("CALL put(1)")
        source.restart()
        assert source.root("SELECT @@read_only") == [(0,)]
        assert source.root(event) == [("DISABLED", "root@localhost")]
        with pytest.raises(pymysql.OperationalError, match="4151"):
            source.connect("app", "app")
        app(lab, "CALL put(2)")
        migrate(lab, source, "copy", "--again", "--yes").refused(2, "--stage back")

        source.root("SET sql_log_bin = 0; INSERT INTO app.counted VALUES (99)")
        migrate(lab, source, "back", "--yes").refused(3, "app.counted", "copy-differs")
        writer(lab)
        app(lab, "CALL put(3)")
        source.root("SET sql_log_bin = 0; DELETE FROM app.counted WHERE id = 99")
        migrate(lab, source, "back", "--yes").expect(0)
        source.restart()
        with pytest.raises(pymysql.OperationalError):
            app(lab, "CALL put(4)")
        with source.connect("app", "app") as session:
            session.query("CALL put(5)")
        assert source.root("SELECT id FROM app.orders") == [(-1,), (2,), (3,), (5,)]
        assert source.root(event) == [("ENABLED", "root@localhost")]
        assert source.root("SHOW ALL SLAVES STATUS") == []
        assert "ACCOUNT LOCK" in source.root("SHOW CREATE USER retired")[0][0]
        migrate(lab, source, "back").expect(0)

        migrate(lab, source, "replicate", "--yes").expect(0)
        migrate(lab, source, "cutover", "--yes").expect(0)
        assert app(lab, "SELECT MAX(id) FROM orders") == [(5,)]


def test_a_migration_of_release_0_3_0_is_finished_despite_a_killed_cutover(lab, empty, address, tmp_path):
    with sources.mariadb("11.8", address, tmp_path / "source", *LOGGING, "--gtid-domain-id=4") as source:
        prepared(source)
        release = Release("1ee201f", lab, tmp_path)
        stage = ("migrate", *replace(source, tls={}).options, "--database", "app", "--stage")
        release.swarmbook(*stage, "replicate", env=ENVIRONMENT)
        killed = killed_after("read_only = ON", package=release.source)
        assert release.attempt(*stage, "cutover", "--yes", env=killed).code != 0
        assert source.root("SELECT @@read_only, @@event_scheduler") == [(1, "OFF")]
        migrate(lab, source, "cutover", "--yes").refused(3, "SET GLOBAL event_scheduler = ON")
        source.root("SET GLOBAL read_only = OFF, event_scheduler = ON")
        with ordering(lab, source):
            assert migrate(lab, source, "cutover", "--yes", env=killed_after("read_only = ON")).code != 0
            assert source.root("SELECT @@read_only") == [(1,)]
            with pytest.raises(pymysql.OperationalError):
                app(lab, "CALL put(-3)")
            migrate(lab, source, "cutover", "--yes").expect(0)
        assert_usable(lab, source)

        # Without reverse replication, the source lacks the cluster's later commits.
        until(lambda: source.root("SELECT id FROM app.orders") == app(lab, "SELECT id FROM orders"))
        source.root("STOP SLAVE; RESET SLAVE ALL")
        app(lab, "CALL put(-4)")
        migrate(lab, source, "back", "--yes").refused(3, "app.orders", "copy-differs")
        source.root("CALL app.put(-4)")
        migrate(lab, source, "back", "--yes").expect(0)
        with source.connect("app", "app") as session:
            session.query("CALL put(-5)")
        assert source.root("SELECT STATUS FROM information_schema.EVENTS") == [("ENABLED",)]


def test_the_source_and_the_cluster_verify_each_other(lab, empty, address, tmp_path):
    def replica_status():
        status = "".join(inside(lab, node, "mariadb -Ee 'SHOW SLAVE STATUS'") for node in NODES)
        assert "Slave_IO_Running: Yes" in status
        return status

    stranger = sources.self_signed(tmp_path / "stranger.pem", address)
    with sources.mariadb("11.8", address, tmp_path, *LOGGING, "--gtid-domain-id=2", verified=True) as source:
        prepared(source)
        for tls in ({}, {"migrate_ca": stranger}):
            migrate(lab, replace(source, tls=tls), "replicate").refused(3, "CERTIFICATE_VERIFY_FAILED", "migrate_tls")
        migrate(lab, replace(source, tls={"migrate_tls": "unverified"}), "replicate").expect(0)
        assert "Master_SSL_Verify_Server_Cert: No" in replica_status()

        # Without migrate_ca, the members get all CAs that the control host trusts.
        trusting = {**ENVIRONMENT, "SSL_CERT_FILE": source.tls["migrate_ca"]}
        migrate(lab, replace(source, tls={}), "replicate", env=trusting).expect(0)
        assert "Master_SSL_Verify_Server_Cert: Yes" in replica_status()

        migrate(lab, source, "cutover", "--yes").expect(0)
        (way_back,) = source.root("SHOW SLAVE STATUS")
        assert any("/swarmbook-ca-" in str(value) for value in way_back)
        app(lab, "CALL put(2)")
        migrate(lab, source, "back", "--yes").expect(0)
        migrate(lab, source, "abandon", "--yes").expect(0)


def test_a_galera_source_loses_a_member_during_the_migration(lab, empty, address, tmp_path):
    ports = free_ports(6)
    with contextlib.ExitStack() as stack:
        members = []
        for index, (group, transfer, incremental) in enumerate((ports[:3], ports[3:])):
            # With pc.weight=2, the second member keeps quorum on its own.
            provider = f"gmcast.listen_addr=tcp://{address}:{group};ist.recv_addr={address}:{incremental};pc.weight={index + 1}"
            options = [
                *LOGGING, "--wsrep-on", "--wsrep-provider=/usr/lib/galera/libgalera_smm.so", "--wsrep-gtid-mode",
                "--wsrep-gtid-domain-id=7", "--server-id=7", f"--wsrep-provider-options={provider};gcache.size=8M",
                f"--wsrep-node-address={address}:{group}", f"--wsrep-sst-receive-address={address}:{transfer}",
                "--wsrep-sst-method=mariabackup", "--wsrep-sst-auth=root:",
                f"--wsrep-cluster-address=gcomm://{f'{address}:{ports[0]}' * index}",
            ]  # fmt: skip
            members.append(stack.enter_context(sources.mariadb("11.8", address, tmp_path / str(index), *options)))
        first, second = members
        first.root(SHOP.replace("ENGINE=MyISAM ROW_FORMAT=FIXED", ""))
        first.grant("migrator", "ALL ON *.*")
        first.grant("app", "ALL ON app.*")
        with ordering(lab, second):
            migrate(lab, first, "replicate", "--from", second.options[1]).expect(0)
            lab.docker.api.kill(first.container)
            until(lambda: second.root("SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1] == "1")
            migrate(lab, second, "cutover", "--yes").expect(0)
        assert_usable(lab, second)
