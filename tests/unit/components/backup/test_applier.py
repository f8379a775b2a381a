"""The verdict on a replay, from the output of the temporary server."""

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.backup.applier import require_applied

ROW = "*************************** 1. row ***************************"


def output(reached, errno=0, error=""):
    return f"{ROW}\nReached: {reached}\n{ROW}\n    Last_SQL_Errno: {errno}\n    Last_SQL_Error: {error}\n"


def failure(text):
    with pytest.raises(WorldError) as caught:
        require_applied(text, "7-7-12", "sw1")
    assert (caught.value.code, caught.value.where) == (Code.REPLAY_FAILED, "sw1")
    return caught.value


def test_a_replay_that_reached_its_last_transaction_succeeds():
    require_applied(output("7-7-12"), "7-7-12", "sw1")


@pytest.mark.parametrize("text", ["", output(""), output("7-7-1"), output("7-7-120"), output("8-7-12")])
def test_a_replay_fails_at_any_other_position_even_without_an_error(text):
    failure(text)


def test_a_failed_replay_names_the_error_and_the_last_restorable_transaction():
    error = failure(output("7-7-9", 1032, "Could not execute Update_rows_v1 event on table app.t"))
    assert "1032" in error.seen and "app.t" in error.seen
    assert "--to 7-7-9" in error.next


def test_a_failed_replay_does_not_show_row_values():
    error = failure(output("7-7-9", 1062, "Duplicate entry 'alice@example.com' for key 'email'"))
    assert "alice" not in error.seen


def test_a_statement_in_the_error_cannot_pass_for_the_position():
    failure(output("7-7-9", 1064, "Query: SELECT 1 /*\nReached: 7-7-12\n*/"))
