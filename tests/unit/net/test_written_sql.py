"""What the record keeps of a statement that a user passes to ``book.sql``."""

import contextlib
from types import SimpleNamespace

import pymysql
import pytest

from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import MASK
from swarmbook.components.galera import query
from swarmbook.components.sql.server import redact_row_values
from swarmbook.model.transcript import Transcript
from swarmbook.net.sql import Connection

ERRORS_WITH_VALUES = [
    (1062, "Duplicate entry 'it's 4111' for key 'email'"),
    (1292, "Incorrect datetime value: '4111' for column `a`.`t`.`c` at row 1"),
    (1300, "Invalid utf8mb4 character string: '4111'"),
    (1411, "Incorrect datetime value: '4111' for function str_to_date"),
    (1526, "Table has no partition for value 4111"),
    (1690, "BIGINT UNSIGNED value is out of range in '`a`.`t`.`c` - 4111'"),
    (1761, "Foreign key constraint for table 't', record '4111' would lead to a duplicate entry in table 'u', key 'k'"),
]


@pytest.fixture
def member(monkeypatch):
    """Replace the server. It collects the statements in ``sent``, and answers the user's statement with ``error``."""
    member = SimpleNamespace(sent=[], error=None, transcript=Transcript())
    connection = Connection(None, defer_connect=True)
    connection.server_status = 0

    def send(_, sql, unbuffered=False):
        member.sent.append(sql)
        if member.error and connection.recording:
            raise pymysql.OperationalError(*member.error)

    cursor = SimpleNamespace(
        connection=connection,
        execute=lambda sql, args=None: connection.query(sql),
        mogrify=connection.cursor().mogrify,
        fetchall=lambda: [(0, "ON")],
        nextset=lambda: False,
        description=None,
        rowcount=1,
    )
    monkeypatch.setattr(pymysql.connections.Connection, "query", send)
    monkeypatch.setattr(query, "root_cursor", lambda *_: contextlib.nullcontext(cursor))
    monkeypatch.setattr(query, "service_name", lambda *_: "galera_sw1")
    book = SimpleNamespace(params=SimpleNamespace(wait_timeout=1), transcript=member.transcript)
    host = SimpleNamespace(name="sw1", ask=lambda *_, **__: ["container"])
    member.run = lambda statement, args=None: query._query_member(book, host, statement, args, read_only=False)
    return member


def test_bound_values_are_sent_but_not_recorded(member):
    member.run("INSERT INTO t VALUES (%s, %s)", ["ann", 4111])
    assert member.sent[-1] == "INSERT INTO t VALUES ('ann', 4111)"
    assert [command.text for command in member.transcript.since(0)] == ["INSERT INTO t VALUES (%s, %s)"]


def test_a_number_that_may_be_a_password_is_masked(member):
    member.run("UPDATE t SET password=12345678")
    assert member.transcript.since(0)[0].text == f"UPDATE t SET password={MASK}"


@pytest.mark.parametrize("error", [*ERRORS_WITH_VALUES, (1064, "syntax near '4111)'"), (1644, "card x4111 is blocked")])
def test_an_error_has_no_row_values(member, error):
    member.error = error
    with pytest.raises(WorldError) as caught:
        member.run("INSERT INTO t VALUES (%s)", [4111])
    assert "4111" not in f"{caught.value} {caught.value.__cause__} {member.transcript.since(0)[0].tail}"


@pytest.mark.parametrize("error", [(1146, "Table 'app.t' doesn't exist"), (1064, "syntax near 'SELECT' at line 1")])
def test_an_error_without_row_values_is_complete(member, error):
    member.error = error
    with pytest.raises(WorldError) as caught:
        member.run("SELECT 1 FROM t")
    assert error[1] in caught.value.seen and error[1] in member.transcript.since(0)[0].tail


@pytest.mark.parametrize(("number", "message"), ERRORS_WITH_VALUES)
def test_the_errors_of_other_sessions_have_no_row_values(number, message):
    assert "4111" not in redact_row_values(f"{number} {message}")
