"""A table that `alter` or `migrate` turns into InnoDB has a standalone server's rows, or nothing is changed."""

# ruff: noqa: F811

from unittest.mock import Mock

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.sql.schema import objects_of
from swarmbook.params import Params
from swarmbook.phases.migrate import assessment
from swarmbook.phases.migrate.copy import copy_statements
from swarmbook.phases.migrate.findings import BlockedMigration
from swarmbook.phases.migrate.load import adapted, load
from swarmbook.phases.migrate.objects import copyable_definitions
from swarmbook.phases.migrate.source import Source
from swarmbook.testing.errors import raises

from .alter_bench import bench, servers  # noqa: F401
from .test_sql_files import by_alter, by_direct_load, by_temporary_server

pytestmark = pytest.mark.slow
KEY = "FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE"
COLUMNS = "id INT NOT NULL, customer INT NOT NULL"
CUSTOMERS = "CREATE TABLE customers (id INT PRIMARY KEY, name CHAR(3))"
UNCHECKED = "SET foreign_key_checks = 0"
ROWS = f"""{UNCHECKED}; INSERT INTO customers VALUES (1, 'old'); INSERT INTO orders VALUES (1, 1);
SET foreign_key_checks = 1; REPLACE INTO customers VALUES (1, 'new');"""
MYISAM_PARENT = f"{UNCHECKED}; CREATE TABLE orders ({COLUMNS}, {KEY}); {CUSTOMERS} ENGINE=MyISAM"
#: A standalone server ignores each of these keys.
IGNORED_KEYS = [
    *(
        f"{CUSTOMERS}; CREATE TABLE orders ({COLUMNS}, {KEY}) ENGINE = {engine}"
        for engine in ("MyISAM", "Aria", "Maria", "MEMORY", "'heap'")
    ),
    f"{CUSTOMERS}; CREATE TABLE orders ({COLUMNS} REFERENCES customers (id) ON DELETE CASCADE) /*!50100 ENGINE=MyISAM */",
    f"{CUSTOMERS}; CREATE TABLE orders ({COLUMNS}) ENGINE=MyISAM; ALTER TABLE `app`.`orders` ADD {KEY}",
    f"{CUSTOMERS}; CREATE TABLE orders ({COLUMNS}); ALTER TABLE orders ADD {KEY}, ENGINE=MyISAM",
    f"{CUSTOMERS}; CREATE TABLE o ({COLUMNS}) ENGINE=Aria; CREATE TABLE orders LIKE o; ALTER TABLE orders ADD {KEY}",
    f"{CUSTOMERS}; CREATE TABLE o ({COLUMNS}) ENGINE=Aria; RENAME TABLE o TO orders; ALTER TABLE orders ADD {KEY}",
    f"{CUSTOMERS}; CREATE TABLE o ({COLUMNS}) ENGINE=Aria; ALTER TABLE o RENAME orders; ALTER TABLE orders ADD {KEY}",
    f"{CUSTOMERS}; CREATE TABLE orders ({COLUMNS}) ENGINE=MyISAM; EXECUTE IMMEDIATE 'ALTER TABLE orders ADD {KEY}'",
    f"SET default_storage_engine = MyISAM; {CUSTOMERS}; CREATE TABLE orders ({COLUMNS}, {KEY})",
    MYISAM_PARENT,
]
ENFORCED_KEYS = [
    f"{CUSTOMERS}; CREATE TABLE orders ({COLUMNS}) ENGINE=MyISAM; ALTER TABLE orders ENGINE=InnoDB, ADD {KEY}",
    f"{CUSTOMERS} ENGINE=MyISAM; ALTER TABLE customers ENGINE=InnoDB; CREATE TABLE orders ({COLUMNS}, {KEY})",
    f"{CUSTOMERS} ENGINE=MyISAM; DROP TABLE customers; {CUSTOMERS}; CREATE TABLE orders ({COLUMNS}, {KEY})",
    f"CREATE TABLE customer (n INT) ENGINE=MyISAM COMMENT 'References customers'; {CUSTOMERS}; CREATE TABLE orders ({COLUMNS}, {KEY})",
]
OTHER_TABLES = """CREATE TABLE sessions (id CHAR(9), hits INT AUTO_INCREMENT, PRIMARY KEY (id) USING HASH, KEY (hits) USING BTREE)
  ENGINE=MEMORY MAX_ROWS=25000 ROW_FORMAT=FIXED;
CREATE TABLE export (id INT NOT NULL, body TEXT NOT NULL) ENGINE=CSV;
CREATE TABLE legacy (id INT PRIMARY KEY) ENGINE=Maria;
INSERT INTO sessions (id) VALUES ('a'), ('b'); INSERT INTO export VALUES (1, 'a,"b"'), (1, ''); INSERT INTO legacy VALUES (1);"""
OTHER_ROWS = "USE app; SELECT * FROM sessions ORDER BY id; SELECT * FROM export ORDER BY body; SELECT * FROM legacy"
ENGINES = "SELECT DISTINCT ENGINE FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'app'"


def on_reference(bench, script):
    return bench.reference.client(
        f"{UNCHECKED}; CREATE OR REPLACE DATABASE app; USE app; SET foreign_key_checks = 1; {script}"
    )


def source_of(session):
    variables = dict(session.rows("SHOW GLOBAL VARIABLES"))
    return Source(Mock(params=Params()), Mock(), session, variables, ["app"])


def copy_reference(bench):
    """Copy as the offline and the live migration do, with the reference server as the source."""
    with bench.reference.session() as session, bench.target() as target:
        definitions = copyable_definitions(session, objects_of(session, ["app"]))
        tables = [(session, table) for table in definitions]
        load(target, adapted(target, copy_statements(session, ["app"], definitions, tables)), size=0)


@pytest.mark.parametrize("tables", IGNORED_KEYS)
def test_a_file_whose_ignored_key_innodb_would_enforce_is_refused(bench, tables):
    script = f"{tables}; {ROWS}"
    assert on_reference(bench, f"{script} SELECT COUNT(*) FROM orders") == "1"
    for run in (by_alter, by_direct_load, by_temporary_server):
        with pytest.raises(UsageError, match="ENGINE=InnoDB"):
            run(bench, script)
        assert bench.sql("SHOW TABLES") == ""


@pytest.mark.parametrize("run", [by_alter, by_direct_load])
@pytest.mark.parametrize("tables", ENFORCED_KEYS)
def test_a_key_that_a_standalone_server_enforces_is_kept(bench, run, tables):
    assert on_reference(bench, f"{tables}; {ROWS} SELECT COUNT(*) FROM orders") == "0"
    assert run(bench, f"{tables}; {ROWS}")
    assert bench.sql("SELECT COUNT(*) FROM orders") == "0"


@pytest.mark.parametrize("run", [by_alter, by_direct_load, lambda bench, _: copy_reference(bench)])
def test_memory_and_csv_tables_become_innodb_with_their_rows(bench, run):
    expected = on_reference(bench, f"{OTHER_TABLES} {OTHER_ROWS}")
    run(bench, OTHER_TABLES)
    assert (bench.sql(OTHER_ROWS), bench.sql(ENGINES)) == (expected, "InnoDB")


def test_an_import_keeps_the_uncommitted_rows_of_a_csv_table(bench):
    script = "SET autocommit = 0; CREATE TABLE export (id INT NOT NULL) ENGINE=CSV; INSERT INTO export VALUES (1);"
    assert by_direct_load(bench, script)
    assert bench.sql("SELECT id FROM export") == "1"


def test_a_copy_does_not_get_the_key_that_its_source_has_ignored(bench):
    on_reference(bench, f"{IGNORED_KEYS[0]}; {ROWS}")
    with bench.reference.session() as session:
        assessment.require_migratable(source_of(session), BlockedMigration.COPY)
    copy_reference(bench)
    assert bench.sql("REPLACE INTO customers VALUES (1, 'two'); SELECT COUNT(*) FROM orders") == "1"


@pytest.mark.parametrize("level", [BlockedMigration.COPY, BlockedMigration.LIVE])
def test_a_source_with_a_key_to_a_myisam_table_is_refused(bench, level):
    on_reference(bench, MYISAM_PARENT)
    with bench.reference.session() as session, raises(Code.MIGRATION_REFUSED, "app.orders.orders_ibfk_1"):
        assessment.require_migratable(source_of(session), level)
