"""A migration waits while the agent restarts an aborted replica, and stops at a change that cannot be applied."""

from types import SimpleNamespace

import pytest

from swarmbook.base.codes import Code
from swarmbook.params import Params
from swarmbook.phases.migrate.replication import catch_up
from swarmbook.testing.errors import raises


class Replica:
    """Reports an error once, and then applies the next transaction."""

    def __init__(self, error):
        self.errors, self.position = [error], "0-1-1"

    def first_row(self, _):
        if self.errors:
            return {"Last_SQL_Errno": self.errors.pop()}
        self.position = "0-1-2"
        return {"Last_SQL_Errno": 0}

    def value(self, _, awaited=None):
        return self.position if awaited is None else -(awaited != self.position)


def target(error):
    return SimpleNamespace(book=SimpleNamespace(params=Params()), server=Replica(error), node="sw1")


@pytest.mark.parametrize("error", [1047, 1213])
def test_an_aborted_transaction_is_awaited(error):
    catch_up(aborted := target(error), "0-1-2")
    assert aborted.server.position == "0-1-2"


def test_a_duplicate_key_stops_the_migration():
    with raises(Code.REPLICATION_STOPPED, "1062"):
        catch_up(target(1062), "0-1-2")
