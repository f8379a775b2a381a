"""Count what a pool of connections can see on a cluster, but never on one MariaDB server."""

import contextlib
import itertools
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymysql
from pymysql.constants import ER

from .conftest import until

_CLIENTS = 4


def query(connection, sql, *values):
    """Return the first value of a statement's result."""
    with connection.cursor() as cursor:
        cursor.execute(sql, values or None)
        row = cursor.fetchone()
    return row[0] if row else None


class Pool:
    """Connections to the addresses that `swarmbook endpoint --json` gives for a role, spread over those that respond."""

    def __init__(self, address, stack):
        hosts = [f"{address['host']}:{address['port']}", *address["others"]]
        self._address = address
        self._hosts = itertools.cycle(hosts)
        self.connections = [stack.enter_context(until(self._connect)) for _ in range(_CLIENTS)]
        self._stack = stack

    def read(self, number, sql):
        """Query on one connection. Reconnect once, because the endpoint closes the sessions on a member that changes its role."""
        try:
            return query(self.connections[number], sql)
        except pymysql.OperationalError:
            self.connections[number] = self._stack.enter_context(until(self._connect))
            return query(self.connections[number], sql)

    def _connect(self):
        host, _, port = next(self._hosts).rpartition(":")
        with contextlib.suppress(pymysql.OperationalError):
            return pymysql.connect(
                host=host,
                port=int(port),
                user=self._address["user"],
                password=Path(self._address["password_file"]).read_text().strip(),
                database=self._address["database"],
                ssl=ssl.create_default_context(cafile=self._address["ca"]),
                autocommit=True,
                connect_timeout=5,
                read_timeout=60,
            )

    def at_once(self, work):
        """Call ``work`` with every connection at the same time, and return the results."""
        start = threading.Barrier(_CLIENTS)

        def run(connection):
            start.wait()
            return work(connection)

        with ThreadPoolExecutor(_CLIENTS) as threads:
            return list(threads.map(run, self.connections))


def _transaction(connection, work):
    """Run a transaction, and return its result, or "deadlock"."""
    try:
        connection.begin()
        result = work()
        connection.commit()
    except pymysql.OperationalError as error:
        if error.args[0] != ER.LOCK_DEADLOCK:
            raise
        return "deadlock"
    return result


def _seats_sold_twice(writers, rounds):
    def book(connection, seat):
        query(connection, "SELECT n FROM anomaly_seat WHERE id = %s FOR UPDATE", seat)
        if not query(connection, "SELECT COUNT(*) FROM anomaly_booking WHERE seat = %s", seat):
            query(connection, "INSERT INTO anomaly_booking (seat) VALUES (%s)", seat)
            return "booked"

    sales = [
        writers.at_once(lambda client, seat=seat: _transaction(client, lambda: book(client, seat))).count("booked")
        for seat in range(1, rounds + 1)
    ]
    assert all(sales), "a seat was not sold at all"
    return sum(count > 1 for count in sales)


def _shared_locks(writers, rounds):
    holders = []
    for _ in range(rounds):
        holders.append(sum(writers.at_once(lambda client: query(client, "SELECT GET_LOCK('anomaly', 0)"))))
        writers.at_once(lambda client: query(client, "DO RELEASE_LOCK('anomaly')"))
    return sum(count != 1 for count in holders)


def _stale_reads(writers, readers, rounds):
    others = itertools.cycle(itertools.product((readers, writers), range(1, _CLIENTS)))
    stale = 0
    for value in range(1, rounds + 1):
        query(writers.connections[0], "UPDATE anomaly_seat SET n = %s WHERE id = 1", value)
        pool, number = next(others)
        stale += pool.read(number, "SELECT n FROM anomaly_seat WHERE id = 1") != value
    return stale


def _deadlocks(writers, rounds):
    def update(client):
        statement = "UPDATE anomaly_seat SET n = n + 1 WHERE id = 2"
        return [_transaction(client, lambda: query(client, statement)) for _ in range(rounds)].count("deadlock")

    return sum(writers.at_once(update))


def count_anomalies(addresses, rounds):
    """Run the four tests at the addresses of `swarmbook endpoint --json`, and return the number of wrong results."""
    with contextlib.ExitStack() as stack:
        writers = Pool(addresses["writer"], stack)
        readers = Pool(addresses["reader"], stack)
        first = writers.connections[0]
        query(first, "CREATE OR REPLACE TABLE anomaly_seat (id INT PRIMARY KEY, n INT NOT NULL)")
        query(first, "CREATE OR REPLACE TABLE anomaly_booking (id SERIAL PRIMARY KEY, seat INT, KEY (seat))")
        query(first, f"INSERT INTO anomaly_seat SELECT seq, 0 FROM seq_1_to_{rounds}")
        counts = {
            "seats sold twice": _seats_sold_twice(writers, rounds),
            "locks held twice": _shared_locks(writers, rounds),
            "stale reads": _stale_reads(writers, readers, 4 * rounds),
            "deadlocks": _deadlocks(writers, rounds),
        }
        query(first, "DROP TABLE anomaly_seat, anomaly_booking")
        return counts


def generate_ids(addresses, count):
    """Insert rows at the writer, and return their IDs from AUTO_INCREMENT. A sequence must give the same IDs."""
    with contextlib.ExitStack() as stack:
        writers = Pool(addresses["writer"], stack)
        first = writers.connections[0]
        query(first, "CREATE SEQUENCE IF NOT EXISTS anomaly_number NOCACHE")
        query(first, "CREATE TABLE IF NOT EXISTS anomaly_id (id SERIAL PRIMARY KEY, n INT)")
        insert = "INSERT INTO anomaly_id (n) VALUES (NEXTVAL(anomaly_number)) RETURNING id"
        clients = itertools.islice(itertools.cycle(writers.connections), count)
        ids = [query(client, insert) for client in clients]
        assert query(first, "SELECT COUNT(*) FROM anomaly_id WHERE id <> n") == 0
        return ids
