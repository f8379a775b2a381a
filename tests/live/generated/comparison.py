"""Run each command on the generated tables, and compare every member with the reference server."""

import contextlib
import random
import re
import secrets
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from swarmbook.params import load_params

from .. import sources
from ..conftest import Done, environment, program, until
from .changes import RANDOM_COLUMN, generate_changes
from .contents import differences, read_database
from .programs import program_of
from .report import Report
from .servers import literal, open_member, open_reference, quote, script_of
from .tables import Generator

COMMANDS = ("alter", "import", "copy", "restore")
#: Not the default of any server, so that a lost database collation shows.
_COLLATION = "utf8mb4_unicode_520_ci"
#: swarmbook analyzes the rest of a file again after each failed statement, so longer files would not be quicker.
_CHANGES_PER_FILE = 125


def assert_same_as_stock(lab, **options):
    """Run :func:`compare_with_stock` on a test's lab, and assert that it finds no failure."""
    lab.ensure_built()
    report = compare_with_stock(lab.home / lab.file(), lab.home, prefix="gen-", **options)
    print(report)
    assert not report.failures, "\n".join(report.failures)


def compare_with_stock(params_file, home, *, tables, seed, only=COMMANDS, swarmbook=None, prefix="gen_"):
    """Compare the commands with the stock programs on a running lab that has the endpoint, and return a report.

    Args:
        home: The lab's project directory.
        swarmbook: The command line of the program to test.
        prefix: The start of the names of the temporary databases.
    """
    params = load_params(params_file)
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="generated-")))
        options = ["--innodb-flush-log-at-trx-commit=0", "--character-set-server=utf8mb4"]
        source = stack.enter_context(sources.mariadb(params.mariadb_version, "127.0.0.1", folder / "server", *options))
        source.grant("migrator", "ALL ON *.*")
        reference = stack.enter_context(open_reference(source))
        members = [stack.enter_context(open_member(params, node)) for node in params.members()]
        cluster = Cluster(swarmbook or program("swarmbook"), params_file, home, members, params.mariadb_user)
        comparison = Comparison(cluster, source, reference, folder, prefix, Report(seed))
        comparison.generate(tables, seed)
        if "import" in only:
            comparison.import_dump()
            comparison.import_script()
            comparison.import_program(random.Random(seed))
        if "copy" in only:
            comparison.copy()
        if "restore" in only or "alter" in only:
            with comparison.loaded_database() as database:
                if "restore" in only:
                    comparison.restore(database)
                if "alter" in only:
                    comparison.alter(database)
        if "alter" in only:
            with comparison.loaded_database() as database:
                comparison.alter(database, "--max-pause", "0")
        return comparison.report


class Cluster:
    """A running lab, and the program that is tested on it."""

    def __init__(self, swarmbook, params_file, home, members, user):
        self.members = members
        self.user = user
        self._swarmbook = swarmbook
        self._params_file = params_file
        self._home = home

    @property
    def writer(self):
        return until(
            lambda: [member for member in self.members if member.rows("SELECT 1 FROM DUAL WHERE NOT @@read_only")]
        )[0]

    def run(self, verb, *arguments):
        """Run a command, as soon as no other command holds the cluster's lock."""
        command = [*self._swarmbook, verb, str(self._params_file), *map(str, arguments)]
        env = environment(self._home) | sources.ENVIRONMENT

        def attempt():
            started = time.monotonic()
            result = subprocess.run(
                command, cwd=self._home, env=env, input="", capture_output=True, text=True, check=False
            )
            done = Done(" ".join(command), result.returncode, result.stdout, result.stderr)
            if "explain somebody-works-on-it" in done.output:
                return None
            print(verb, *arguments, f"[exit {done.code}, {time.monotonic() - started:.0f} s]", flush=True)
            return done

        return until(attempt, pause=5, why="another command holds the cluster's lock")

    def read(self, database):
        """Return each member's tables, by node."""
        with ThreadPoolExecutor() as pool:
            return dict(pool.map(lambda member: (member.name, read_database(member, database)), self.members))


class Comparison:
    """Each public method tests one command, and adds its findings to the report."""

    def __init__(self, cluster, source, reference, folder, prefix, report):
        self.cluster = cluster
        self.source = source
        self.reference = reference
        self.folder = folder
        self.prefix = prefix
        self.report = report
        self.tables = []
        self.changes = []

    def generate(self, count, seed):
        self.reference.rows(f"CREATE DATABASE drafts COLLATE {_COLLATION}")
        self.reference.rows("USE drafts")
        generator = Generator(self.reference, random.Random(seed))
        for _ in range(count):
            generator.add_table()
        self.tables = generator.tables
        self.changes = generate_changes(generator)
        self.reference.rows("DROP DATABASE drafts")

    @contextlib.contextmanager
    def loaded_database(self):
        """Yield a database that has the same tables on the reference server and on the cluster."""
        with self._database(_COLLATION) as database:
            self.cluster.writer.load(database, self._script(explicit_ids=True))
            yield database

    def import_dump(self):
        with self._database() as database:
            dump = self.source.dump("--databases", database)
            # A dump rounds FLOAT values, so the expected result is what the stock client loads from it.
            self.reference.rows(f"DROP DATABASE {quote(database)}")
            # Under LOCK TABLES, the server cannot open the sequence in a column's default.
            self.reference.load("mysql", re.sub(rb"(?m)^LOCK TABLES .*", b"", dump))
            if self._succeeds("import of a dump", "migrate", "--dump", self._file(dump)):
                self._compare("import of a dump", database, read_database(self.reference, database))

    def import_program(self, rng):
        label = "import of a script with CALL and PREPARE"
        script = program_of(self.tables, rng)
        with self._database(_COLLATION, script) as database:
            if self._succeeds(label, "migrate", "--dump", self._file(script), "--database", database):
                self._compare(label, database, read_database(self.reference, database), self._random_columns)

    def import_script(self):
        label = "import of a script"
        with self._database(_COLLATION) as database:
            before = read_database(self.cluster.writer, database)
            file = self._file(self._script(explicit_ids=False))
            done = self.cluster.run("migrate", "--dump", file, "--database", database)
            if done.code == 0:
                self._compare(label, database, read_database(self.reference, database), self._random_columns)
            elif done.code == 2:
                self.report.add_refusal(label, _error_field(done, "actual") or done.output[-500:], "the whole script")
                self._compare(label, database, before)
            else:
                self.report.add_failure(label, f"exit code {done.code}", done.output[-2000:])

    def copy(self):
        with self._database() as database:
            if self._succeeds("copy", "migrate", *self.source.options, "--database", database, "--stage", "copy"):
                self._compare("copy", database, read_database(self.reference, database))

    def restore(self, database):
        into = f"{database}_restored"
        expected = read_database(self.reference, database, triggers=False)
        if not self._succeeds("restore", "backup"):
            return
        try:
            if self._succeeds("restore", "restore", "--only", database, "--into", into):
                self._compare("restore", into, expected, self._random_columns)
        finally:
            self.cluster.writer.rows(f"DROP DATABASE IF EXISTS {quote(into)}")

    def alter(self, database, *options):
        refused, different = self._alter_and_compare(database, self.changes, options, reported=set())
        if refused:
            self._alter_and_compare(database, refused, ("--max-pause", "3600"), reported=different)

    def _alter_and_compare(self, database, changes, options, reported):
        """Return the refused changes, and the names of the tables that differ."""
        label = " ".join(["alter", *options])
        applied = []
        refused = []
        for start in range(0, len(changes), _CHANGES_PER_FILE):
            pending = changes[start : start + _CHANGES_PER_FILE]
            while pending:
                file = self._file(script_of(change.sql for change in pending))
                done = self.cluster.run("alter", "--file", file, "--database", database, "--yes", *options)
                if done.code == 0:
                    applied += pending
                    break
                if causes := _refused_changes(done, pending):
                    for change, cause in causes.items():
                        self.report.add_refusal(label, cause, change.sql)
                    refused += causes
                    pending = [change for change in pending if change not in causes]
                elif done.code == 3 and (match := re.search(r"statement (\d+) did not finish", done.output)):
                    index = int(match[1]) - 1
                    self.report.add_refusal(f"{label}, while running", _error_field(done, "actual"), pending[index].sql)
                    applied += pending[:index]
                    pending = pending[index + 1 :]
                else:
                    self.report.add_failure(label, f"exit code {done.code}", done.output[-2000:])
                    return [], set()
        print(f"{label}: applied {len(applied)} of {len(changes)} changes", flush=True)
        if errors := self.reference.run_client(database, script_of(change.sql for change in applied)):
            self.report.add_failure(label, "applied changes that the stock client rejects", errors)
        expected = read_database(self.reference, database)
        return refused, self._compare(label, database, expected, self._random_columns, changes, reported)

    def _compare(self, label, database, expected, random_columns=(), changes=(), reported=()):
        """Report each table that differs between members or from ``expected``, and return the names of these tables."""
        (first_node, first), *others = self.cluster.read(database).items()
        findings = dict(differences(expected, first, random_columns))
        for node, tables in others:
            findings |= {name: f"{node} differs from {first_node}: {text}" for name, text in differences(first, tables)}
        for name, text in findings.items():
            if name not in reported:
                statements = [table.create for table in self.tables if table.name == name]
                statements += [change.sql for change in changes if change.table == name]
                self.report.add_failure(label, f"{quote(name)}: {text}", *statements)
        return set(findings)

    def _succeeds(self, label, *command):
        done = self.cluster.run(*command)
        if done.code:
            self.report.add_failure(label, f"exit code {done.code}", done.output[-2000:])
        return done.code == 0

    @property
    def _random_columns(self):
        return {RANDOM_COLUMN}.union(*(table.random_columns for table in self.tables))

    def _script(self, *, explicit_ids):
        return b"".join(script_of(table.statements(explicit_ids=explicit_ids)) for table in self.tables)

    def _file(self, content):
        file = self.folder / f"{secrets.token_hex(4)}.sql"
        file.write_bytes(content)
        return file

    @contextlib.contextmanager
    def _database(self, cluster_collation="DEFAULT", script=None):
        """Yield a new database that has the tables on the reference server, and is empty on the cluster."""
        name = self.prefix + secrets.token_hex(4)
        user = literal(self.cluster.user)
        self.reference.rows(f"CREATE DATABASE {quote(name)} COLLATE {_COLLATION}")
        self.reference.load(name, script or self._script(explicit_ids=False))
        self.cluster.writer.rows(f"CREATE DATABASE {quote(name)} COLLATE {cluster_collation}")
        self.cluster.writer.rows(f"GRANT ALL ON {quote(name)}.* TO {user}")
        try:
            yield name
        finally:
            self.cluster.writer.rows(f"DROP DATABASE IF EXISTS {quote(name)}")
            self.cluster.writer.rows(f"REVOKE ALL ON {quote(name)}.* FROM {user}")


def _error_field(done, name):
    """Return a field of the error that a command printed, with its continuation lines."""
    match = re.search(rf"^ +{name}: +(.*(?:\n {{12}}.*)*)", done.output, re.MULTILINE)
    return re.sub(r"\n +", "\n", match[1]) if match else ""


def _refused_changes(done, changes):
    """Return the cause for each change that `alter` refused."""
    if done.code != 2 or "explain alter-refused" not in done.output:
        return {}
    numbers = re.findall(r"statement (\d+)(?:,|$)", _error_field(done, "where"))
    actual = _error_field(done, "actual")
    causes = dict(re.findall(r"^statement (\d+): (.*)", actual, re.MULTILINE))
    fallback = "the cause was cut off" if causes else actual
    return {changes[int(number) - 1]: causes.get(number, fallback) for number in numbers}
