"""A statement no longer counts as applied after its table has been replaced."""

# ruff: noqa: F811

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.components.sql.replacements import record_replacement, whole_database
from swarmbook.components.sql.schema import SchemaObject

from .alter_bench import bench, servers  # noqa: F401

pytestmark = pytest.mark.slow
TABLE = "CREATE OR REPLACE TABLE {0} (id INT PRIMARY KEY, price INT); INSERT INTO {0} VALUES (1, 5), (2, 6)"
CENTS = "ALTER TABLE t ADD cents INT; UPDATE t SET cents = price * 100;"


def replace(bench, name, recorded=None):
    with bench.target() as target:
        record_replacement(target, [recorded or SchemaObject("app", name)])
    bench.sql(TABLE.format(name))


def assert_refused(bench, script):
    with pytest.raises(UsageError) as refusal:
        bench.plan(script)
    assert refusal.value.code is Code.ALTER_REFUSED


@pytest.mark.parametrize("recorded", [SchemaObject("app", "t"), whole_database("app")])
def test_a_file_without_row_changes_runs_again_once_after_each_replacement_of_its_table(bench, recorded):
    script = "ALTER TABLE t ADD cents INT DEFAULT 100"
    for _ in range(3):
        replace(bench, "t", recorded)
        assert len(bench.alter(script)) == 1
        assert bench.sql("SELECT SUM(cents) FROM t") == "200"
        assert bench.alter(script) == []


@pytest.mark.parametrize("recorded", [SchemaObject("app", "t"), whole_database("app")])
def test_a_row_change_is_not_repeated_on_a_replacement_that_may_include_it(bench, recorded):
    script = "UPDATE t SET price = price * 2"
    replace(bench, "t")
    bench.alter(script)
    with bench.target() as target:
        record_replacement(target, [recorded])
    assert_refused(bench, script)
    assert bench.sql("SELECT SUM(price) FROM t") == "22"


def test_a_file_stays_applied_if_only_a_table_that_it_reads_is_replaced(bench):
    replace(bench, "t")
    replace(bench, "other")
    script = "UPDATE t SET price = price + (SELECT MAX(price) FROM other)"
    bench.alter(script)
    replace(bench, "other")
    assert bench.alter(script) == []


def test_a_trigger_belongs_to_its_table(bench):
    script = "CREATE TRIGGER free BEFORE INSERT ON t FOR EACH ROW SET NEW.price = 0"
    for _ in range(2):
        replace(bench, "t")
        bench.alter(script)
        assert bench.sql("INSERT INTO t VALUES (3, 3); SELECT MIN(price) FROM t") == "0"


@pytest.mark.parametrize("script", [f"{CENTS} UPDATE other SET price = price + 1", "UPDATE v SET price = 1"])
def test_a_file_is_refused_if_only_some_of_its_tables_are_replaced(bench, script):
    replace(bench, "t")
    replace(bench, "other")
    bench.sql("CREATE VIEW v AS SELECT * FROM t")
    bench.alter(script)
    replace(bench, "t")
    assert_refused(bench, script)
    bench.alter(script, again=True)
    assert bench.alter(script) == []


def test_a_file_that_fails_after_a_replacement_continues_with_the_failed_statement(bench):
    script = "UPDATE t SET price = price + 1; INSERT INTO t VALUES (3, 0); UPDATE t SET price = price * 10"
    replace(bench, "t")
    bench.alter(script)
    replace(bench, "t")
    bench.sql("INSERT INTO t VALUES (3, 0)")
    with pytest.raises(WorldError):
        bench.alter(script, again=True)
    bench.sql("DELETE FROM t WHERE id = 3")
    assert len(bench.alter(script)) == 2
    assert bench.sql("SELECT SUM(price) FROM t") == "130"


def test_an_entry_of_an_older_release_is_refused_after_a_table_that_it_names_is_replaced(bench):
    replace(bench, "t")
    bench.alter(CENTS)
    bench.sql("UPDATE swarmbook.journal SET entry = JSON_REMOVE(entry, '$.changed', '$.replacement')")
    replace(bench, "other")
    assert bench.alter(CENTS) == []
    replace(bench, "t")
    assert_refused(bench, CENTS)


@pytest.mark.parametrize(
    ("dump", "total"),
    [
        (f"DROP TABLE IF EXISTS t; {TABLE.format('t')};", "22"),
        ("TRUNCATE t; INSERT INTO t VALUES (3, 7);", "14"),
        ("INSERT INTO t VALUES (3, 7);", "29"),
    ],
)
def test_an_import_undoes_a_statement_unless_it_only_adds_rows(bench, dump, total):
    script = "UPDATE t SET price = price * 2"
    bench.sql(TABLE.format("t"))
    bench.alter(script)
    bench.load(dump)
    is_replaced = not dump.startswith("INSERT")
    if is_replaced:
        assert_refused(bench, script)
    bench.alter(script, again=is_replaced)
    assert bench.alter(script) == []
    assert bench.sql("SELECT SUM(price) FROM t") == total
