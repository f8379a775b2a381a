"""Compare the members' schemas and table contents.

Real differences are distinguished from differences caused by concurrent DDL.
"""

import contextlib
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace

from swarmbook.agent.paths import UNCOMPARED
from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.digests import (
    TIMED_OUT,
    MemberDigests,
    are_comparable,
    members_of,
    read_accounts,
    read_contents,
    read_schemas,
)
from swarmbook.model.checks import Check
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line, number

#: Seconds for which a comparison is repeated while DDL statements interfere with it.
_RETRY_TIMEOUT_S = 60
_MAX_LISTED = 10
_LIST_MARKERS_SCRIPT = """cd @{folder} 2>/dev/null || exit 0
grep -H '' [0-9]* 2>/dev/null | as marker"""


def _markers_folder(book: Book) -> str:
    return f"{data_folder(book.params)}/{UNCOMPARED.name}"


def markers_probe(folder: str) -> Probe[tuple[tuple[int, str], ...]]:
    """Build a probe for the number of each marker file in the folder, with the table that the file names.

    A member keeps such a file for a schema change that may have given the members different rows.
    """

    def read(facts: Facts) -> tuple[tuple[int, str], ...]:
        entries = (entry.partition(":") for entry in facts.get("marker", ()) if entry)
        return tuple((number(file), table) for file, _, table in entries)

    return Probe(sh(_LIST_MARKERS_SCRIPT, folder=folder), read)


def _find_markers(book: Book, tables: Collection[str]) -> set[int]:
    """Return the members' files for some tables, named as ``database.table``. Without tables, return all files."""
    probe = markers_probe(_markers_folder(book))
    by_node = book.fleet.each(lambda host: host.ask(probe, quiet=True), book.params.members())
    return {file for markers in by_node.values() for file, table in markers if not tables or table in tables}


def _remove_markers(book: Book, markers: Collection[int]) -> None:
    """Remove the files that :func:`_find_markers` returned before a comparison, and their copies. A newer file stays."""
    if markers:
        command = sh("rm -f @{paths}", paths=[f"{_markers_folder(book)}/{file}" for file in sorted(markers)])
        book.fleet.each(lambda host: host.run(command), book.params.members())


@dataclass(frozen=True)
class Comparison:
    """The result of the comparison attempts so far.

    An object passes as soon as one attempt finds it equal on all members. A difference counts only if no member started
    a DDL statement during the attempt, because the members apply DDL at slightly different times.

    Args:
        readings: The last attempt, by node.
        suspects: The objects that no attempt has found equal; None until an attempt has succeeded on all members.
        confirmed: Whether the suspects are known to differ.
    """

    readings: Mapping[str, MemberDigests] = field(default_factory=dict)
    suspects: frozenset[str] | None = None
    confirmed: bool = False

    @property
    def finished(self) -> bool:
        """Whether the result is final, so that no further attempt is needed."""
        return self.confirmed or self.suspects == frozenset()

    @property
    def obstacle(self) -> str:
        """Why the result is not final."""
        errors = (f"{node}: {reading.error}" for node, reading in self.readings.items() if reading.error)
        return next(errors, "DDL statements ran during every attempt")

    def add(self, readings: Mapping[str, MemberDigests]) -> Comparison:
        """Return the result after one more attempt, given its readings by node."""
        if not are_comparable(readings.values()):
            return replace(self, readings=readings)
        names = {name for each in readings.values() for name in each.digests}
        differing = set()
        candidates = names if self.suspects is None else self.suspects
        for name in candidates:
            digests = {reading.digests.get(name) for reading in readings.values()}
            if len(digests) > 1 or "" in digests:
                differing.add(name)
        suspects = frozenset(differing)
        # Choose the reading from which to count DDL statements. If the members share no snapshot, count from the
        # previous attempt, because a statement that started before this attempt may still be running. Statements from
        # before the previous attempt have finished, because every reading first waits for earlier commits.
        start = {
            node: each if each.position is not None else self.readings.get(node) for node, each in readings.items()
        }
        no_ddl = all(
            (first := start[node]) is not None and first.ddl_count_before == each.ddl_count_after
            for node, each in readings.items()
        )
        return Comparison(readings, suspects, no_ddl)

    def check(self, node: str, name: str) -> Check:
        """Report the objects in which a member differs from the majority. Without a majority, every member differs."""
        expected = "the same on all members"
        reading = self.readings[node]
        if not self.finished:
            why = reading.error or self.obstacle
            unconfirmed = f"; not confirmed: {_format_list(sorted(self.suspects))}" if self.suspects else ""
            return Check(node, name, wanted=expected, seen=f"could not be compared ({why}){unconfirmed}", ok=False)
        differences = []
        for suspect in sorted(self.suspects or ()):
            majority, count = Counter(each.digests.get(suspect) for each in self.readings.values()).most_common(1)[0]
            digest = reading.digests.get(suspect)
            if digest == "" or digest != majority or 2 * count <= len(self.readings):
                differences.append(describe_difference(suspect, majority, digest))
        return Check(
            node,
            name,
            wanted=expected,
            seen=_format_list(differences) or expected,
            ok=not differences,
            code=Code.MEMBERS_DIFFER if differences else Code.CHECK_FAILED,
        )


def describe_difference(name: str, expected: str | None, actual: str | None) -> str:
    """Describe how an object differs, given its two digests. A digest is None if the object does not exist."""
    if actual == "":
        return f"{name} cannot be read"
    if actual is None:
        return f"{name} is missing"
    return f"{name} is extra" if expected is None else f"{name} differs"


def _format_list(items: list[str]) -> str:
    more = [f"and {len(items) - _MAX_LISTED} more"] if len(items) > _MAX_LISTED else []
    return ", ".join([*map(line, items[:_MAX_LISTED]), *more])


#: Reads the digests of some objects from each server, or of all objects if none is given.
type Reader = Callable[[Collection[str]], Mapping[str, MemberDigests]]


def compare_until_final(book: Book, name: str, read: Reader) -> Comparison:
    """Compare the servers, and compare the differing objects again while DDL statements interfere."""
    # The first attempt may take hours, so it does not count towards the time for retries.
    result = Comparison().add(read(()))

    def retry() -> tuple[bool, str]:
        nonlocal result
        result = result.add(read(result.suspects or ()))
        return result.finished, ""

    if not result.finished and all(each.error != TIMED_OUT for each in result.readings.values()):
        with contextlib.suppress(WaitTimeout):
            wait_for(f"a comparison of the {name}", retry, timeout_s=scaled(_RETRY_TIMEOUT_S, book.params.wait_timeout))
    return result


def _compare(book: Book, name: str, read: Reader) -> list[Check]:
    result = compare_until_final(book, name, read)
    return [result.check(node, name) for node in result.readings]


def compare_schemas(book: Book) -> list[Check]:
    """Check that all members define the same databases, tables, views, sequences, triggers, routines and events."""
    return _compare(book, "schema", lambda _: read_schemas(members_of(book)))


def compare_accounts(book: Book) -> list[Check]:
    """Check that all members have the same accounts, roles and grants."""
    return _compare(book, "accounts and grants", lambda _: read_accounts(members_of(book)))


def compare_contents(book: Book, tables: Collection[str] = ()) -> list[Check]:
    """Check that some InnoDB tables, named as ``database.table``, have the same rows on all members. Default: all.

    If the rows are equal, the members stop reporting these tables as uncompared.
    """
    selected = {f"table {table}" for table in tables}
    markers = _find_markers(book, tables)
    servers = members_of(book)
    timeout_s = book.params.verify_timeout
    checks = _compare(book, "table contents", lambda suspects: read_contents(servers, suspects or selected, timeout_s))
    if all(check.ok for check in checks):
        _remove_markers(book, markers)
    return checks
