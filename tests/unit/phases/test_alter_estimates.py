"""The server decides how much of a table a statement touches, and whether a change is instant."""

# ruff: noqa: F811

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.model.plan import Plan
from swarmbook.phases.alter import methods, step
from swarmbook.phases.alter.methods import DIRECT, INSTANT

from .alter_bench import bench, servers  # noqa: F401

pytestmark = pytest.mark.slow
ROWS = "INSERT INTO t SELECT seq, seq, 'x' FROM seq_1_to_20000; ANALYZE TABLE t"
COLUMNS = "CREATE TABLE t (id INT PRIMARY KEY, n INT, pad CHAR(200), KEY (n))"
RANGES = "PARTITION BY RANGE (id) (PARTITION p1 VALUES LESS THAN (50000), PARTITION p2 VALUES LESS THAN (60000))"
NEW_RANGE = "ALTER TABLE t ADD PARTITION (PARTITION p3 VALUES LESS THAN (70000))"
SPLIT = (
    "ALTER TABLE t REORGANIZE PARTITION {} INTO (PARTITION a VALUES LESS THAN ({}), PARTITION b VALUES LESS THAN ({}))"
)
HIDDEN_COLUMN = """CREATE TABLE t (id INT PRIMARY KEY, body TEXT, FULLTEXT KEY words (body));
    INSERT INTO t VALUES (1, 'one'); ALTER TABLE t DROP KEY words"""
ADD_COLUMN = "INSERT INTO t (id) VALUES (2); ALTER TABLE t ADD seen INT, ALGORITHM=COPY; UPDATE t SET seen = id"


@pytest.fixture(autouse=True)
def _slow_members(monkeypatch):
    """Make a table of a few megabytes too large for the default pause."""
    monkeypatch.setattr(methods, "_REBUILD_BYTES_PER_S", 1e6)


@pytest.mark.parametrize(
    "script",
    [
        f"{NEW_RANGE}; UPDATE t SET pad = 'y' WHERE id = 1",
        "DELETE FROM t WHERE n BETWEEN 5 AND 50",
        "ALTER TABLE t ADD m INT; UPDATE t AS alias SET pad = '100%' WHERE id IN (1, 2)",
        SPLIT.format("p2", 55000, 60000),
        "ALTER TABLE t DROP PARTITION p1",
    ],
)
def test_a_short_statement_on_a_large_table_is_accepted(bench, script):
    bench.sql(f"{COLUMNS} {RANGES}; {ROWS}")
    assert {change.seconds for change in bench.alter(script)} == {1}


def test_a_table_of_the_same_name_in_another_database_does_not_count(bench):
    bench.sql(f"{COLUMNS} {RANGES}; {ROWS}; CREATE DATABASE other; CREATE TABLE other.t (id INT PRIMARY KEY)")
    try:
        changes = bench.alter(f"{NEW_RANGE}; UPDATE t SET pad = 'y' WHERE id = 1")
    finally:
        bench.sql("DROP DATABASE other")
    assert {change.seconds for change in changes} == {1}


@pytest.fixture
def large_namesake(bench):
    """Create a small table and a view of it, and large ones of the same names in the database `other`."""
    objects = f"{COLUMNS}; CREATE VIEW v AS SELECT * FROM t"
    bench.sql(f"{objects}; CREATE DATABASE other; GRANT ALL ON other.* TO app; USE other; {objects}; {ROWS}")
    bench.sql("CREATE VIEW w AS SELECT * FROM other.v")
    yield
    bench.sql("DROP DATABASE other")


@pytest.mark.usefixtures("large_namesake")
@pytest.mark.parametrize(
    "script",
    [
        "UPDATE t SET n = 2",
        "UPDATE v SET n = 2",
        "DELETE t FROM t JOIN app.t AS b ON b.n = t.id",
        "CREATE TABLE c (PRIMARY KEY (id)) SELECT * FROM t; UPDATE c SET n = 2",
        "USE other; UPDATE `app` . `t` SET t.n = 2",
        "UPDATE t SET n = 2; UPDATE other.t SET pad = 'y' WHERE id = 1",
    ],
)
def test_a_large_table_of_the_same_name_in_another_database_does_not_count(bench, script):
    assert {change.seconds for change in bench.plan(script)} == {1}


@pytest.mark.usefixtures("large_namesake")
@pytest.mark.parametrize(
    "script",
    [
        "UPDATE other.t SET n = 2",
        "UPDATE other /* large */ . `v` SET n = 2",
        "USE other; UPDATE t SET n = 2",
        "INSERT INTO t SELECT t.* FROM other.t",
        "UPDATE t SET n = (SELECT MAX(pad) FROM other.t)",
        "INSERT INTO t SELECT * FROM w",
    ],
)
def test_a_large_table_in_another_database_counts_if_the_statement_uses_it(bench, script):
    assert bench.plan(script, max_pause=100)[-1].seconds > 1


@pytest.mark.usefixtures("large_namesake")
def test_a_call_counts_a_table_in_another_database_only_if_its_own_database_uses_it(bench):
    bench.sql("CREATE PROCEDURE p() UPDATE t SET n = 2")
    with_view = bench.plan("CALL p()", max_pause=100)[-1].seconds
    bench.sql("DROP VIEW w")
    assert bench.plan("CALL p()", max_pause=100)[-1].seconds == 2 < with_view


@pytest.mark.parametrize(
    ("partitions", "script"),
    [
        ("", "UPDATE t SET n = 1 WHERE pad = 'y'"),
        ("", "UPDATE t SET pad = 'y' WHERE id > 5"),
        ("", "UPDATE t SET pad = 'y' WHERE id < LAST_INSERT_ID()"),
        ("", "UPDATE t a JOIN t b SET b.pad = 'y' WHERE a.id = 1"),
        ("", "ALTER TABLE t DROP KEY n; UPDATE t SET pad = 'y' WHERE n = 1"),
        ("", "CREATE TABLE c (id INT PRIMARY KEY); RENAME TABLE t TO u, c TO t, u TO c; DELETE FROM c WHERE id > 1"),
        (RANGES, SPLIT.format("p1", 100, 50000)),
        (RANGES, "ALTER TABLE t REMOVE PARTITIONING"),
        ("PARTITION BY HASH (id) PARTITIONS 2", "ALTER TABLE t ADD PARTITION PARTITIONS 1"),
    ],
)
def test_a_long_statement_is_still_refused(bench, partitions, script):
    bench.sql(f"{COLUMNS} {partitions}; {ROWS}")
    with pytest.raises(UsageError) as refusal:
        bench.plan(script)
    assert refusal.value.code is Code.ALTER_REFUSED
    assert bench.plan(script, max_pause=100)[-1].seconds > 1


def test_a_statement_is_planned_again_if_the_real_table_rejects_its_method(bench):
    bench.sql(HIDDEN_COLUMN)
    assert bench.alter(ADD_COLUMN)[1].method == INSTANT
    assert bench.sql("SELECT seen FROM t").split() == ["1", "2"]
    (_, [(change, _)]), _ = bench.book.transcript.record_plan.call_args
    assert change.method == DIRECT
    assert bench.alter(ADD_COLUMN) == []


def test_a_saved_plan_does_not_cover_another_method(bench, monkeypatch):
    bench.sql(HIDDEN_COLUMN)
    monkeypatch.setattr(step, "enforced_plan", lambda: Plan("lab", {}, {}, ()))
    with pytest.raises(WorldError) as failure:
        bench.alter(ADD_COLUMN)
    assert failure.value.code is Code.ALTER_REFUSED
    assert [change.method for change in bench.alter(ADD_COLUMN)] == [DIRECT, DIRECT]


def test_the_new_method_must_keep_to_the_accepted_pause(bench):
    bench.sql(f"{HIDDEN_COLUMN}; CREATE TRIGGER x BEFORE DELETE ON t FOR EACH ROW DO 1")
    script = "ALTER TABLE t ADD seen INT"
    with pytest.raises(WorldError) as failure:
        bench.alter(script, max_pause=0)
    assert failure.value.code is Code.ALTER_REFUSED
    assert [change.method for change in bench.alter(script)] == [DIRECT]
