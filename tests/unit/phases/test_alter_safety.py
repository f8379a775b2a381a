"""Which schema changes lose data, and which may run on a copy."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from swarmbook.components.sql.schema import Column
from swarmbook.components.sql.table_change import TableLayout
from swarmbook.phases.alter.analysis import Analysis
from swarmbook.phases.alter.methods import COPY, DIRECT, choose_methods
from swarmbook.phases.alter.safety import is_narrowing, losses, obstacle_to_copy
from swarmbook.phases.alter.trial import Trial

NAME = Column("varchar(9)", collation="utf8mb4_bin")
TABLE = TableLayout({"id": Column("int(11)"), "name": NAME}, {"PRIMARY": (("id", None),), "name": (("name", None),)})


def with_columns(**columns):
    return replace(TABLE, columns={name: each for name, each in {**TABLE.columns, **columns}.items() if each})


@pytest.mark.parametrize(
    ("small", "large"),
    [
        ("int(11)", "bigint(20)"), ("int(10) unsigned", "bigint(20)"), ("decimal(8,2)", "decimal(9,3)"), ("float", "double"),
        ("char(9)", "varchar(9)"), ("varchar(200)", "text"), ("text", "mediumtext"), ("varbinary(9)", "blob"),
        ("date", "datetime"), ("timestamp", "timestamp(3)"), ("enum('a')", "enum('b','a')"),
    ],
)  # fmt: skip
def test_only_a_change_to_a_smaller_type_counts_as_narrowing(small, large):
    assert is_narrowing(Column(large), Column(small)) and not is_narrowing(Column(small), Column(large))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (Column("int(11)"), Column("bigint(20) unsigned")),
        (Column("decimal(8,2)"), Column("decimal(8,3)")),
        (Column("int(11)", expression="1"), Column("tinyint(4)")),
        (NAME, replace(NAME, nullable=False)),
        (NAME, replace(NAME, collation="latin1_bin")),
        (NAME, replace(NAME, expression="1")),
        (Column("text", collation="latin1_bin"), Column("text", collation="utf8mb4_bin")),
    ],
)
def test_other_lossy_column_changes_are_detected(old, new):
    assert is_narrowing(old, new)


@pytest.mark.parametrize(
    ("clauses", "after", "loses", "copied"),
    [
        ("MODIFY id BIGINT COMMENT 'rename'", with_columns(id=Column("bigint(20)")), False, True),
        ("MODIFY id TINYINT", with_columns(id=Column("tinyint(4)")), True, False),
        ("DROP name", with_columns(name=None), True, True),
        ("DROP name, ADD name VARCHAR(9)", TABLE, True, False),
        ("CHANGE `Name` title VARCHAR(9)", with_columns(name=None, title=NAME), False, False),
        ("MODIFY name ...", with_columns(name=replace(NAME, collation="utf8mb4_general_ci")), False, False),
        ("ADD UNIQUE (name(2))", replace(TABLE, unique_keys={**TABLE.unique_keys, "u": (("name", 2),)}), False, False),
        ("ADD n INT NOT NULL", with_columns(n=Column("int(11)", nullable=False, default=None)), False, False),
        ("COMMENT 'drop name, change id n'", TABLE, False, True),
        ("ENGINE BLACKHOLE", replace(TABLE, engine="BLACKHOLE"), True, False),
        ("ADD CHECK (id > 0)", TABLE, False, False),
    ],
)
def test_a_table_is_altered_through_a_copy_only_if_the_copy_keeps_every_row_and_value(clauses, after, loses, copied):
    assert (bool(losses(TABLE, after, clauses)), not obstacle_to_copy(TABLE, after, clauses)) == (loses, copied)


@pytest.mark.parametrize(("size_in_backup", "method"), [(100_000_000, DIRECT), (65_536, COPY)])
def test_a_trial_is_scaled_by_the_growth_of_its_table(size_in_backup, method):
    analysis = Analysis(SimpleNamespace(id="a", number=1, commits=True), size=100_000_000, obstacle="")
    trial = Trial(at=0, setting="", seconds={"a": 0.05}, sizes={"a": size_in_backup})
    assert choose_methods([analysis], trial, max_pause_s=1)[0].method == method
