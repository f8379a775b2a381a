"""Send seeded sessions to a cluster and to a standalone server, and compare every copy of the cluster's data.

The writer must equal the standalone server. The reader, two standbys and the replays of both members' logs must equal
the writer. Each standby has two members. One standby replicates from the reader, and the other from the writer.
"""

import itertools
import random

import pymysql

from .contents import differences
from .copies import CopyStopped, running_copies
from .objects import read_objects
from .report import Report
from .sessions import Batch, ClusterFailed
from .statements import Statements, read_vocabulary

#: After this many batches, the logs are replayed, and new servers start.
_BATCHES_PER_ROUND = 8
_USER = "app"
_SKIPPED_VARIABLES = (
    # An application's account lacks the privilege for these two.
    "binlog_format",
    "server_id",
    # A replica ignores this one for a view, which only changes the quotes in its definition.
    "sql_quote_show_create",
)


def search_copies(servers, series, *, statements, seed, first_batch=0, keep_going=False, settings=()):
    """Run batches of about ``statements`` statements in all, and return a report.

    Args:
        keep_going: Continue with new servers after a failure.
        settings: Server options that override those of the members.
    """
    report = Report(seed)
    numbers = itertools.count(first_batch)
    while report.statements < statements and (keep_going or not report.failures):
        with running_copies(servers, series, settings) as copies:
            Round(copies, report).run(itertools.islice(numbers, _BATCHES_PER_ROUND), statements)
    print(report)
    return report


class Round:
    """Batches on one group of servers. Each batch has its own database."""

    def __init__(self, copies, report):
        self._copies = copies
        self._report = report
        self._reference = copies.start_plain_server("the reference")
        self._members = writer, reader = copies.start_cluster("source", "the writer", "the reader")
        first = copies.start_cluster(
            "first", "the reader's replica", "the peer of the reader's replica", is_standby=True
        )
        second = copies.start_cluster(
            "second", "the writer's replica", "the peer of the writer's replica", is_standby=True
        )
        copies.replicate(first[0], reader)
        copies.replicate(second[0], writer)
        self._standbys = first + second
        writer.rows("SET GLOBAL read_only = OFF")
        for server in (self._reference, writer):
            # An account needs this privilege for the sql_log_bin = 0 of a dump.
            server.load("mysql", f"CREATE USER {_USER}; GRANT BINLOG ADMIN ON *.* TO {_USER}".encode())
        variables, functions = read_vocabulary(self._reference)
        self._vocabulary = {name: variables[name] for name in variables if name not in _SKIPPED_VARIABLES}, functions
        #: Each batch, and the writer's objects after it, by database.
        self._finished = {}

    def run(self, numbers, statements):
        """Run batches until one fails or the report has enough statements, and then replay the logs."""
        failures = len(self._report.failures)
        for number in numbers:
            self._run_batch(number)
            if len(self._report.failures) > failures:
                return
            if self._report.statements >= statements:
                break
        for member in self._members:
            self._check_replay(member)

    def _run_batch(self, number):
        writer = self._members[0]
        database = f"batch_{number}"
        generator = Statements(random.Random(f"{self._report.seed}-{number}"), self._vocabulary, "copies")
        batch = Batch(f"batch {number}", generator, _login(writer), self._report, database)
        try:
            batch.run_alone(self._members, self._reference, _login(self._reference))
            self._finished[database] = batch, read_objects(writer, database)
            self._copies.catch_up()
            for standby in self._standbys:
                self._compare(standby, database)
        except CopyStopped as error:
            batch.fail(str(error))
        except (ClusterFailed, pymysql.MySQLError) as error:
            batch.fail(f"a server has stopped or has left its cluster: {error}\n{self._copies.errors()}")

    def _check_replay(self, member):
        try:
            replay = self._copies.replay(member)
        except CopyStopped as error:
            self._report.add_failure(f"the batches in {', '.join(self._finished)}", str(error))
            return
        for database in self._finished:
            self._compare(replay, database)

    def _compare(self, copy, database):
        batch, expected = self._finished[database]
        for name, difference in differences(expected, read_objects(copy, database)):
            batch.fail(f"{name} on {copy.name} differs from the writer's: {difference}")


def _login(server):
    return {"unix_socket": server.connection.unix_socket, "user": _USER, "ssl_disabled": True}
