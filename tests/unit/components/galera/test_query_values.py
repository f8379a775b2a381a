"""The values in a result of `book.sql` stay the same when they are passed back as arguments."""

import pytest

from swarmbook.base.secrets import Secret
from swarmbook.components.galera.query import _plain_arguments, _read_result
from tests.unit.mariadb import standalone_server

pytestmark = pytest.mark.slow
VALUES = {
    "INT": "10115",
    "BIGINT": "-9007199254740993",
    "BIGINT UNSIGNED": "18446744073709551615",
    "DOUBLE": "1e0 / 3",
    "DECIMAL(30, 10)": "12345678901234567890.0000000001",
    "VARCHAR(9)": "'nan'",
    "VARBINARY(9)": "x'00ff27'",
    "DATE": "'1000-01-01'",
    "DATETIME(6)": "'2026-01-02 03:04:05.000006'",
    "DATETIME": "'9999-12-31 23:59:59'",
    "TIME(6)": "'-100:30:00.000001'",
}
READERS = {
    "index": lambda frame: [frame.v[index] for index in frame.index],
    "itertuples": lambda frame: [row.v for row in frame.itertuples()],
    "to_numpy": lambda frame: frame.v.to_numpy(),
}


@pytest.fixture(scope="module")
def sql():
    with standalone_server() as server, server.session() as session, session.connection.cursor() as cursor:

        def run(statement, args=None):
            cursor.execute(statement, _plain_arguments(args))
            return _read_result(cursor)

        run("CREATE DATABASE app")
        run("USE app")
        yield run


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("beside_null", [False, True])
@pytest.mark.parametrize("column_type", VALUES)
def test_a_value_is_copied_as_the_server_would_copy_it(sql, column_type, beside_null, reader):
    sql(f"CREATE OR REPLACE TEMPORARY TABLE a (id INT, v {column_type})")
    sql(f"CREATE OR REPLACE TEMPORARY TABLE b (id INT, v {column_type}, text BLOB)")
    sql(f"INSERT INTO a VALUES (0, {VALUES[column_type]})" + (", (1, NULL)" if beside_null else ""))
    for id, value in enumerate(READERS[reader](sql("SELECT v FROM a ORDER BY id"))):
        sql("INSERT INTO b VALUES (%s, %s, %s)", [id, value, value])
    expected = sql("SELECT HEX(CONCAT(v)) v, HEX(CONCAT(v)) text FROM a ORDER BY id")
    assert sql("SELECT HEX(CONCAT(v)) v, HEX(text) text FROM b ORDER BY id").equals(expected)


def test_comparisons_columns_and_secrets_are_arguments(sql):
    ids = sql("SELECT seq id FROM seq_1_to_3").id
    assert sql("SELECT %s + 0, %s + 0", [ids[1] == 2, ids[1] == 3]).iloc[0].tolist() == [1, 0]
    assert sql("SELECT seq FROM seq_1_to_9 WHERE seq IN %(ids)s", {"ids": ids[1:]}).seq.tolist() == [2, 3]
    assert sql("SELECT %s IS NULL", [ids.astype("Int64").shift()[0]]).iloc[0, 0] == 1
    assert sql("SELECT %s a, %s b", [Secret("name", "tulip-garden"), bytearray(b"x")]).a[0] == "tulip-garden"
