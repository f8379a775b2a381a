"""Send seeded sessions through the endpoint as the application, and compare the members after each batch.

A batch with one connection is also compared with a standalone server. No swarmbook command takes part.
"""

import contextlib
import random
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pymysql
from pymysql.constants import CLIENT

from swarmbook.params import load_params

from .. import sources
from ..conftest import until
from .contents import differences
from .objects import read_objects
from .report import Report
from .servers import open_member, open_reference
from .statements import Statements, read_vocabulary

DATABASE = "generated_sessions"
BATCH_SIZE = 150
CONNECTIONS = 4
KINDS = ("alone", "together", "alone", "reports")
#: Seconds without an answer after which the cluster counts as stopped.
_STOPPED_AFTER_S = 90
_CLIENT_OPTIONS = {
    "autocommit": True,
    "use_unicode": False,
    "client_flag": CLIENT.MULTI_STATEMENTS,
    "read_timeout": _STOPPED_AFTER_S,
    "init_command": "SET innodb_lock_wait_timeout = 1, lock_wait_timeout = 2",
}
#: The errors with which the cluster refuses a statement that a standalone server may run: safe_ddl's, and Galera's.
_REFUSALS = (1180, 1235)
#: The columns whose values differ from a standalone server's: random values, and AUTO_INCREMENT values.
_UNREPEATABLE_COLUMNS = frozenset({"random", "serial"})
_MISSING_PARENT = 1452
#: The cluster gives a permanent table InnoDB instead: see docs/schema.md.
_REPLACED_ENGINE = re.compile(r"((?<!TEMPORARY) TABLE .* ENGINE = )(?:MyISAM|Aria|MEMORY|CSV)")
_UNCOMPARED_FILES = "/var/lib/galera/uncompared/*"


class ClusterFailed(Exception):
    """The cluster has stopped, or has lost a member."""


class SessionEnded(ClusterFailed):
    """The server has closed the connection."""


@dataclass(frozen=True)
class Outcome:
    error: int = 0
    message: str = ""


def login_of(endpoint):
    """Return PyMySQL's arguments for the application's account, from the output of `swarmbook endpoint --json`."""
    writer = endpoint["writer"]
    password = Path(writer["password_file"]).read_bytes().strip()
    return {"password": password, "ssl_ca": writer["ca"]} | {key: writer[key] for key in ("host", "port", "user")}


def run_statement(connection, statement):
    try:
        with connection.cursor() as cursor:
            cursor.execute(statement.encode())
            while cursor.nextset():
                pass
    except pymysql.MySQLError as error:
        if error.args[0] == 1047 or "timed out" in str(error):
            raise ClusterFailed(f"{error} at: {statement}") from None
        if not connection.open:
            raise SessionEnded(f"{error} at: {statement}") from None
        return Outcome(*error.args)
    return Outcome()


def assert_sessions_pass(lab, **options):
    """Run :func:`run_sessions` on a test's lab, and assert that it finds no failure."""
    login = login_of(lab.book("endpoint", "--json").expect(0).json)
    report = run_sessions(load_params(lab.home / lab.file()), login, **options)
    print(report)
    assert not report.failures, "\n".join(report.failures)
    assert report.succeeded > report.statements / 2
    # This also removes the readers' copies of the files that list uncompared tables.
    lab.book("verify", "--deep").expect(0)


def run_sessions(params, login, *, statements, seed, first_batch=0, kinds=KINDS, keep_going=False, after_batch=None):
    """Run batches of about ``statements`` statements in all on a running lab, and return a report.

    Args:
        login: PyMySQL's arguments for the application's account at the writer endpoint.
        keep_going: Continue after a failure, once the cluster has recovered.
        after_batch: Called with the writer and the report. Each batch then has its own database, which is kept.
    """
    report = Report(seed)
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="sessions-")))
        options = ["--innodb-flush-log-at-trx-commit=0", "--character-set-server=utf8mb4"]
        source = stack.enter_context(sources.mariadb(params.mariadb_version, "127.0.0.1", folder / "server", *options))
        reference = stack.enter_context(open_reference(source))
        reference.load("mysql", b"source /usr/share/swarmbook/time_zones.sql\n")
        reference.rows("SET time_zone = '+00:00'")
        source.grant(params.mariadb_user, f"ALL ON `{DATABASE}%`.*")
        reference_login = {"unix_socket": str(source.socket), "user": params.mariadb_user, "ssl_disabled": True}
        reference_login["password"] = sources.PASSWORD.encode()
        vocabulary = read_vocabulary(reference)
        number = first_batch
        while report.statements < statements and (keep_going or not report.failures):
            kind = kinds[number % len(kinds)]
            generator = Statements(random.Random(f"{seed}-{number}"), vocabulary, kind)
            database = f"{DATABASE}_{number}" if after_batch else DATABASE
            batch = Batch(f"batch {number}", generator, login, report, database)
            try:
                with _open_members(params) as members:
                    if kind == "together":
                        batch.run_together(members)
                    else:
                        batch.run_alone(members, reference, reference_login)
                    batch.check_for_false_alarms(members)
                    if after_batch:
                        after_batch(members[0], report)
                    else:
                        members[0].rows(f"DROP DATABASE {database}")
            except (ClusterFailed, pymysql.MySQLError) as error:
                batch.fail(f"the cluster has stopped or lost a member: {error}")
            number += 1
    return report


def _state(member):
    return dict(member.rows("SHOW STATUS WHERE Variable_name RLIKE '^wsrep_(cluster_conf_id|local_state_comment)$'"))


@contextlib.contextmanager
def _open_members(params):
    """Connect to the members once all are Synced, and check afterwards that no member has left meanwhile."""

    def connect():
        with contextlib.suppress(pymysql.MySQLError, subprocess.SubprocessError), contextlib.ExitStack() as stack:
            members = [stack.enter_context(open_member(params, node, _STOPPED_AFTER_S)) for node in params.members()]
            states = [_state(member) for member in members]
            writers = [member for member in members if member.rows("SELECT 1 FROM DUAL WHERE NOT @@read_only")]
            if writers and all(state == states[0] and "Synced" in state.values() for state in states):
                members.sort(key=lambda member: member not in writers)
                return members, states[0], stack.pop_all()
        return None

    members, state, connections = until(connect, pause=2, why="the members are not Synced")
    with connections:
        yield members
        for member in members:
            if _state(member)["wsrep_cluster_conf_id"] != state["wsrep_cluster_conf_id"]:
                raise ClusterFailed(f"{member.name} has seen a change of membership")


class Batch:
    """Statements on a new database. The first of the ``members`` is the writer."""

    def __init__(self, name, generator, login, report, database):
        self._name = name
        self._database = database
        self._generator = generator
        self._login = login
        self._report = report
        self._log = []

    def fail(self, description):
        path = Path(tempfile.gettempdir()) / f"sessions-{self._report.seed}-{self._name.replace(' ', '-')}.sql"
        path.write_text("".join(f"{line}\n" for line in self._log))
        self._report.add_failure(self._name, description, f"statements: {path}")

    def run_alone(self, members, reference, reference_login):
        self._create_database(members[0])
        self._create_database(reference)
        is_comparable = True
        with self._connect(self._login) as cluster, self._connect(reference_login) as standalone:
            statements = [*self._generator.start(), *self._generator.session(BATCH_SIZE)]
            for number, statement in enumerate(statements):
                clock = f"SET timestamp = {1_900_000_000 + number}.123456"
                run_statement(cluster, clock)
                # The cluster ignores a session's value of this variable: see docs/mariadb.md.
                run_statement(standalone, f"{clock}, unique_checks = 1")
                actual = self._run(cluster, statement)
                is_refused = actual.error in _REFUSALS and "Galera" in actual.message
                # Some refusals come after the statement has committed the open transaction.
                if is_refused:
                    run_statement(cluster, "COMMIT")
                expected = run_statement(
                    standalone, "COMMIT" if is_refused else _REPLACED_ENGINE.sub(r"\1InnoDB", statement)
                )
                if (actual.error, expected.error) == (_MISSING_PARENT, 0) and self._is_versioned_replace(statement):
                    self._report.add_refusal(
                        "the cluster", "REPLACE with a missing parent, which 11.8 accepts", statement
                    )
                    is_comparable = False
                    break
                if actual.error != expected.error and actual.error not in _REFUSALS:
                    self.fail(f"{actual} instead of {expected} at: {statement}")
                    return
        objects = self._compare_members(members)
        if not is_comparable:
            return
        for name, difference in differences(read_objects(reference, self._database), objects, _UNREPEATABLE_COLUMNS):
            self.fail(f"{name} differs from the standalone server's: {difference}")

    def _is_versioned_replace(self, statement):
        """A standalone server does not check the foreign keys of such a statement: see docs/mariadb.md."""
        return "REPLACE" in statement and any("SYSTEM VERSIONING" in line for line in self._log)

    def run_together(self, members):
        self._create_database(members[0])
        sessions = [self._generator.session(BATCH_SIZE) for _ in range(CONNECTIONS)]
        self._run_session(self._generator.start())
        with ThreadPoolExecutor(CONNECTIONS) as pool:
            list(pool.map(self._run_session, sessions))
        self._compare_members(members, together=True)

    def _run_session(self, statements):
        with self._connect(self._login) as connection:
            for statement in statements:
                try:
                    self._run(connection, statement)
                except SessionEnded:
                    # If its member has stopped, the checks after the batch fail.
                    self._report.add_refusal("the agent", "the session blocks another session's change", statement)
                    return

    def _create_database(self, server):
        server.rows(f"DROP DATABASE IF EXISTS {self._database}")
        server.rows(f"CREATE DATABASE {self._database}")
        server.rows(f"GRANT ALL ON {self._database}.* TO %s", self._login["user"])

    def _connect(self, login):
        def connect():
            with contextlib.suppress(pymysql.OperationalError):
                return pymysql.connect(**login | _CLIENT_OPTIONS, database=self._database)

        return contextlib.closing(until(connect, timeout=_STOPPED_AFTER_S, pause=0.5, why="the endpoint has no writer"))

    def _run(self, connection, statement):
        self._log.append(f"/* {connection.thread_id()} */ {statement};")
        outcome = run_statement(connection, statement)
        self._report.statements += 1
        self._report.succeeded += not outcome.error
        if outcome.error:
            self._log.append(f"  -- {connection.thread_id()}: {outcome.error} {outcome.message[:100]}")
        if outcome.error in _REFUSALS:
            self._report.add_refusal(
                "the cluster", f"{outcome.error} {re.split(r'[.] (?=[A-Z][a-z])', outcome.message)[0]}", statement
            )
        return outcome

    def _compare_members(self, members, *, together=False):
        """Check that commits continue and that the members are equal. Return the writer's objects."""
        self._run_session(["CREATE TABLE last_commit (id INT PRIMARY KEY)", "INSERT INTO last_commit VALUES (1)"])
        with ThreadPoolExecutor() as pool:
            on_writer, *on_readers = pool.map(lambda member: read_objects(member, self._database), members)
        # Rows can arrive between the check that a table is empty and its new column. The writer must then list it.
        is_reported = f"{self._database}." in members[0].take_files(_UNCOMPARED_FILES)
        for member, objects in zip(members[1:], on_readers):
            for name, difference in differences(on_writer, objects, {"random"} if is_reported and together else set()):
                self.fail(f"{name} on {member.name} differs from the writer's: {difference}")
        last_commit = on_writer.pop("table last_commit", None)
        if not (last_commit and last_commit.rows):
            self.fail("a commit after the batch failed")
        return on_writer

    def check_for_false_alarms(self, members):
        """The agents must also find the definitions equal."""

        def agents_agree():
            with ThreadPoolExecutor() as pool:
                schemas = list(pool.map(lambda member: member.agent_schema(), members))
            if differing := [name for schema in schemas for name in schema["differing"]]:
                self.fail(f"the agents report that these differ: {differing}")
            return differing or len({schema["digest"] for schema in schemas}) == 1

        until(agents_agree, pause=0.5, why="the agents have different digests, but report no difference")
