"""Copies, conversions and account changes have exactly the requested effect. Runs on both MariaDB series."""

import contextlib
import os
import shlex

import pymysql
import pytest

from .test_endpoint import inside
from .writer import SQL, ask, connect, create_unreplicated

pytestmark = pytest.mark.long
NODE = "f1"
SHOP = r"""
CREATE TABLE app.customers (id INT PRIMARY KEY); INSERT INTO app.customers VALUES (1), (2);
CREATE DATABASE shop; USE shop;
CREATE TABLE `o``dd 'é` (id INT PRIMARY KEY, f FLOAT, g FLOAT(9,2), hidden FLOAT INVISIBLE DEFAULT 48.137154,
  twice DOUBLE AS (f * 2) STORED, u UUID, b BIT(9), l VARCHAR(9) CHARSET latin1, p POINT, t TIMESTAMP(3) NULL);
INSERT INTO `o``dd 'é` (id, f, g, u, b, l, p, t) VALUES (1, 1234567, 1234567.25, UUID(), 257, x'80ff', POINT(1, 2), NOW(3)),
  (2, 3.4028234e38, NULL, NULL, NULL, '', NULL, NULL), (3, 1.1754944e-38, 0, NULL, 0, '\\', NULL, 0);
CREATE TABLE prices (id INT PRIMARY KEY, f FLOAT) WITH SYSTEM VERSIONING;
INSERT INTO prices VALUES (1, 12345.67); UPDATE prices SET f = 7654321;
CREATE TABLE orders (id INT PRIMARY KEY, customer INT REFERENCES app.customers (id), parent INT REFERENCES orders (id));
INSERT INTO orders VALUES (1, 1, NULL), (2, 2, 1);
CREATE TABLE documents (id INT PRIMARY KEY, body LONGBLOB, more LONGBLOB);
INSERT INTO documents VALUES (1, REPEAT(x'00ff', 6000000), REPEAT(x'27', 12000000));
CREATE SEQUENCE numbers NOCACHE; CREATE VIEW everything AS SELECT * FROM orders;
"""


@pytest.fixture(scope="module", params=os.environ.get("SWARMBOOK_TEST_SERIES", "11.8 10.11").split())
def lab(request, make_lab):
    lab = make_lab([NODE], swarm_managers=1, lab_disk_gb=5, mariadb_port=SQL, mariadb_version=request.param)
    lab.params |= {"backup_repository": str(lab.home / "backups"), "mariadb_binlog_days": 1}
    lab.ensure_built()
    root(lab, SHOP)
    lab.book("backup").expect(0)
    yield lab
    lab.close()


def root(lab, statements):
    return inside(lab, NODE, f"mariadb -N --default-character-set=utf8mb4 -e {shlex.quote(statements)}")


def foreign_keys(lab, database):
    return root(
        lab,
        "SELECT CONCAT(UNIQUE_CONSTRAINT_SCHEMA, '.', REFERENCED_TABLE_NAME) "
        f"FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = '{database}'",
    ).split()


def test_a_restored_copy_has_exact_values_and_no_foreign_keys_to_live_tables(lab):
    limit = root(lab, "SELECT @@max_allowed_packet")
    assert int(root(lab, "SELECT LENGTH(body) + LENGTH(more) FROM shop.documents")) > int(limit)
    lab.book("restore", "--only", "shop", "--into", "copy").expect(0)
    values = """USE {}; SELECT f + 0e0, g + 0e0, hidden + 0e0, twice, u, HEX(b), HEX(l), HEX(p), t FROM `o``dd 'é`;
        SELECT f + 0e0, ROW_START, ROW_END FROM prices FOR SYSTEM_TIME ALL ORDER BY 1;
        SELECT MD5(body), MD5(more) FROM documents; SHOW CREATE TABLE prices; SHOW CREATE TABLE `o``dd 'é`"""
    copied = root(lab, values.format("copy"))
    assert copied == root(lab, values.format("shop")) and copied.split()[0] == "1234567"
    assert foreign_keys(lab, "copy") == ["copy.orders"] and len(foreign_keys(lab, "shop")) == 2
    assert root(lab, "SELECT @@max_allowed_packet") == limit


def test_a_restored_copy_never_uses_a_live_sequence(lab):
    root(
        lab,
        """CREATE DATABASE `my-shöp.com` COLLATE latin1_bin; USE `my-shöp.com`; CREATE SEQUENCE s NOCACHE;
        SET foreign_key_checks = 0;
        CREATE TABLE `Order Details` (id INT PRIMARY KEY DEFAULT NEXTVAL(s), label TEXT DEFAULT CONCAT('it''s ', LASTVAL(s)),
          plain TEXT DEFAULT 'nextval(`a`.`s`)') WITH SYSTEM VERSIONING;
        INSERT INTO `Order Details` VALUES (), ()""",
    )
    lab.book("backup").expect(0)
    root(lab, "DROP DATABASE `my-shöp.com`")
    insert = "INSERT INTO `Order Details` VALUES () RETURNING id, label, plain, @@collation_database"
    lab.book("restore", "--only", "my-shöp.com", "--into", "my-cöpy").expect(0)
    assert root(lab, f"USE `my-cöpy`; {insert}").split("\t") == ["3", "it's 3", "nextval(`a`.`s`)", "latin1_bin"]
    lab.book("restore", "--only", "my-shöp.com.Order Details", "--into", "one table").expect(0)
    assert root(lab, f"USE `one table`; {insert}").split("\t")[:2] == ["0", "NULL"]


def test_a_copy_that_differs_from_the_backup_is_not_reported_as_complete(lab):
    """February 30 can be stored only with ALLOW_INVALID_DATES. Loading it from a dump gives a zero date."""
    root(
        lab,
        "SET sql_mode = ALLOW_INVALID_DATES; CREATE TABLE app.dates (id INT PRIMARY KEY, d DATE) SELECT 1 id, '2026-02-30' d",
    )
    lab.book("backup").expect(0)
    lab.book("restore", "--only", "app.dates", "--into", "altered").refused(3, "dates")
    assert root(lab, "SELECT d FROM altered.dates") == "0000-00-00"


@pytest.mark.parametrize(
    ("name", "last"), [("drawn", "DO NEXTVAL(s)"), ("selected", "CREATE TABLE c (id INT PRIMARY KEY) SELECT 1 id")]
)
def test_a_backup_is_replayed_although_innodb_does_not_record_its_last_transaction(lab, name, last):
    root(
        lab,
        f"CREATE DATABASE {name}; USE {name}; CREATE SEQUENCE s NOCACHE; CREATE TABLE t (id INT PRIMARY KEY); {last}",
    )
    lab.book("backup").expect(0)
    root(lab, f"USE {name}; INSERT INTO t VALUES (NEXTVAL(s))")
    lab.book("archive").expect(0)
    lab.book("restore", "--only", name, "--into", f"{name}_copy").expect(0)
    contents = "USE {}; SHOW TABLES; SELECT * FROM t; SELECT NEXTVAL(s)"
    assert root(lab, contents.format(f"{name}_copy")) == root(lab, contents.format(name))


def test_a_restore_replaces_an_incomplete_copy_but_not_a_complete_one(lab):
    root(
        lab,
        "CREATE TABLE app.plain (id INT PRIMARY KEY) SELECT 1 id; CREATE TABLE app.other (id INT PRIMARY KEY);"
        "CREATE DATABASE partial COMMENT 'swarmbook: incomplete restore'; CREATE TABLE partial.old (id INT PRIMARY KEY)",
    )
    lab.book("backup").expect(0)
    lab.book("restore", "--only", "app.plain", "--into", "partial").expect(0)
    lab.book("restore", "--only", "app.other", "--into", "partial").refused(2, "--into NEW_DATABASE")
    assert root(lab, "SHOW TABLES FROM partial; SELECT id FROM partial.plain").split() == ["plain", "1"]


@pytest.mark.parametrize(
    "statements",
    [
        "SET sql_log_bin = 0; CREATE TABLE unlogged (id INT AUTO_INCREMENT PRIMARY KEY)",
        "SET sql_log_bin = 0; BEGIN; INSERT INTO unlogged VALUES (); COMMIT",
        "EXECUTE IMMEDIATE 'SET STATEMENT sql_log_bin = 0 FOR INSERT INTO unlogged VALUES ()'",
        "SET STATEMENT sql_log_bin = 0 FOR ALTER TABLE unlogged ADD v INT",
        "SET STATEMENT sql_log_bin = 0 FOR CREATE DATABASE unlogged",
        "EXECUTE IMMEDIATE 'BEGIN NOT ATOMIC SET sql_log_bin = 0; DROP DATABASE unlogged; END'",
        "EXECUTE IMMEDIATE 'SET STATEMENT sql_log_bin = 0 FOR CREATE DATABASE unlogged'",
        "EXECUTE IMMEDIATE 'SET STATEMENT sql_log_bin = 0 FOR CREATE VIEW unlogged.v AS SELECT 1'",
    ],
)
def test_a_replicated_change_reaches_the_binary_log_even_with_sql_log_bin_off(lab, statements):
    before = root(lab, "SELECT WSREP_LAST_SEEN_GTID()")
    root(lab, f"USE app; {statements}")
    replicated, logged = root(lab, "SELECT WSREP_LAST_SEEN_GTID(), @@gtid_binlog_pos").split()
    assert replicated != before and replicated in logged.split(",")


def test_verify_names_a_missing_definer(lab):
    root(lab, "CREATE DEFINER=gone@localhost TRIGGER app.orphan AFTER DELETE ON app.customers FOR EACH ROW DO 1")
    lab.book("verify").refused(1, "app.orphan", "swarmbook explain unsafe-definer")
    root(lab, "DROP TRIGGER app.orphan")


def test_a_converted_table_keeps_its_auto_increment_counter(lab):
    create_unreplicated(lab, "ids", "(id INT AUTO_INCREMENT PRIMARY KEY) ENGINE=MyISAM AUTO_INCREMENT=1000")
    lab.book("run", "--only", "07", mariadb_convert_tables=True).expect(0)
    assert "ENGINE=InnoDB" in ask(lab, NODE, "SHOW CREATE TABLE ids")[0][1]
    assert ask(lab, NODE, "INSERT INTO ids VALUES () RETURNING id") == [(1000,)]


def test_only_a_privileged_account_can_set_another_definer(lab):
    ask(lab, NODE, "CREATE DEFINER=mysql@localhost VIEW by_app AS SELECT 1")
    root(lab, "CREATE DEFINER=mysql@localhost VIEW app.by_root AS SELECT 1")
    query = "SELECT DEFINER FROM information_schema.VIEWS WHERE TABLE_SCHEMA = 'app' ORDER BY TABLE_NAME"
    assert root(lab, query).split() == ["app@%", "mysql@localhost"]


def test_revoked_privileges_stay_revoked_and_unlocking_an_account_appears_in_the_plan(lab):
    root(lab, "REVOKE DROP, ALTER ON app.* FROM app; ALTER USER app ACCOUNT LOCK")
    lab.book("plan", "--only", "07").expect(0, "unlock")
    lab.book("run", "--only", "07").expect(0)
    with pytest.raises(pymysql.OperationalError) as denied:
        ask(lab, NODE, "DROP TABLE customers")
    assert denied.value.args[0] == pymysql.constants.ER.TABLEACCESS_DENIED_ERROR


def test_revoking_a_privilege_ends_the_open_sessions(lab):
    with contextlib.closing(connect(lab, NODE)) as connection:
        connection.query("INSERT INTO customers VALUES (3)")
        lab.book("run", "--only", "07", mariadb_grants=["SELECT ON app TO app"]).expect(0)
        with pytest.raises(pymysql.OperationalError):
            connection.query("INSERT INTO customers VALUES (4)")
    assert ask(lab, NODE, "SELECT MAX(id) FROM customers") == [(3,)]


def test_the_applications_privileges_stay_revoked_after_a_run(lab):
    root(lab, "REVOKE ALL PRIVILEGES, GRANT OPTION FROM app")
    lab.book("run", "--only", "07").expect(0)
    assert root(lab, "SELECT Db FROM mysql.db WHERE User = 'app'") == ""
