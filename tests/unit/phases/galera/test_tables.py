"""The check for unreplicated tables, and their conversion."""

import pytest

from swarmbook.base.codes import Code
from swarmbook.params import Params
from swarmbook.phases.galera.conversion import PendingConversions, convert
from swarmbook.phases.galera.tables import CONVERTING, Table, check_replicated, unsafe_tables_probe
from swarmbook.testing.errors import raises

M, P = Table("app", "m", "MyISAM"), Table("app", "p", "InnoDB")


@pytest.mark.parametrize(
    ("tables", "accepted", "one_writer", "ok", "expected"),
    [
        ((), [], False, True, "none"),
        ((M, P), [], False, False, "app.m (MyISAM), app.p (no primary key)"),
        ((M, P), ["app.m"], False, False, "app.p (no primary key); accepted: app.m (MyISAM)"),
        ((M, P), [], True, False, "app.m (MyISAM); accepted: app.p (no primary key)"),
        ((P,), [], True, True, "none; accepted: app.p (no primary key)"),
        ((M,), ["app.m", "app.other"], False, True, "none; accepted: app.m"),
        ((Table("app", "m__unreplicated", "MyISAM"),), [], False, True, "original of a converted table"),
        (None, [], True, False, "no member responded"),
        (tuple(Table("app", f"t{n}", "Aria") for n in range(202)), [], True, False, "t199 (Aria), and 2 others"),
        (tuple(Table("app", f"t{n}", "InnoDB") for n in range(12)), [], True, True, "and 2 others"),
    ],
)
def test_unreplicated_tables_fail_the_check_unless_accepted(tables, accepted, one_writer, ok, expected):
    check = check_replicated(tables, accepted, one_writer=one_writer)
    assert check.ok is ok and expected in check.seen


def test_an_interrupted_conversion_fails_the_check():
    tables = unsafe_tables_probe("galera_sw1").answer('rows\n ["app", "m__swarmbook", "InnoDB", true]\n whole\n', "sw1")
    check = check_replicated(tables, [], one_writer=True)
    assert (check.ok, check.seen) == (False, f"app.m ({CONVERTING})")


@pytest.mark.parametrize(
    "table", [Table("app", "audited", "MyISAM", convertible=False), Table("app", "t" * 51, "Aria")]
)
def test_no_table_is_converted_if_any_table_is_unconvertible(table):
    with raises(Code.TABLES_NOT_REPLICATED, table.name):
        convert.plan(Params(), PendingConversions({M.name: M, table.name: table}, "sw1"))
