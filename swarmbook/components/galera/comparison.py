"""Compares the members' schemas and table contents.

Real differences are distinguished from differences caused by concurrent DDL.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.digests import TIMED_OUT, Reading, read_contents, read_schemas
from swarmbook.model.checks import Check
from swarmbook.ssh.probe import line

#: Seconds for which a comparison is repeated while DDL statements interfere with it.
_RETRY_S = 60
#: The number of objects that a check names.
_NAMED = 10


@dataclass(frozen=True)
class Comparison:
    """The result of the readings so far.

    An object passes as soon as one attempt finds it equal on all members. A difference counts only if no member started
    a DDL statement during the attempt, because the members do not run a statement at the same instant.

    Args:
        readings: The last attempt, by node.
        suspects: The objects that no attempt has found equal; None until an attempt has succeeded on all members.
        confirmed: Whether the suspects are known to differ.
    """

    readings: Mapping[str, Reading] = field(default_factory=dict)
    suspects: frozenset[str] | None = None
    confirmed: bool = False

    @property
    def finished(self) -> bool:
        """Whether another attempt would add nothing."""
        return self.confirmed or self.suspects == frozenset()

    def add(self, readings: Mapping[str, Reading]) -> Comparison:
        """Return the result after one more attempt.

        Args:
            readings: By node.
        """
        if any(each.error for each in readings.values()) or len({each.position for each in readings.values()}) > 1:
            return replace(self, readings=readings)
        names = {name for each in readings.values() for name in each.digests}
        suspects = frozenset(
            name
            for name in (names if self.suspects is None else self.suspects)
            if len(found := {each.digests.get(name) for each in readings.values()}) > 1 or "" in found
        )
        # Without a common snapshot, a statement may still be running that started before the attempt. A statement that
        # started before the previous attempt has finished, because every reading first waits for earlier commits.
        start = {
            node: each if each.position is not None else self.readings.get(node) for node, each in readings.items()
        }
        quiet = all(
            (first := start[node]) is not None and first.before == each.after for node, each in readings.items()
        )
        return Comparison(readings, suspects, quiet)

    def check(self, node: str, name: str) -> Check:
        """Report the objects in which a member differs from the majority. Without a majority, every member differs.

        Args:
            node: The member's node.
            name: The name of the check.
        """
        wanted, own = "the same on all members", self.readings[node]
        if not self.finished:
            errors = (f"{other}: {each.error}" for other, each in self.readings.items() if each.error)
            why = own.error or next(errors, "DDL statements ran during every attempt")
            which = f"; not confirmed: {_listed(sorted(self.suspects))}" if self.suspects else ""
            return Check(node, name, wanted, f"could not be compared ({why}){which}", False)
        found = []
        for suspect in sorted(self.suspects or ()):
            usual, count = Counter(each.digests.get(suspect) for each in self.readings.values()).most_common(1)[0]
            digest = own.digests.get(suspect)
            if digest == "":
                found.append(f"{suspect} cannot be read")
            elif digest != usual or 2 * count <= len(self.readings):
                found.append(
                    f"{suspect} {'is missing' if digest is None else 'is extra' if usual is None else 'differs'}"
                )
        return Check(
            node, name, wanted, _listed(found) or wanted, not found, Code.MEMBERS_DIFFER if found else Code.CHECK_FAILED
        )


def _listed(items: list[str]) -> str:
    more = [f"and {len(items) - _NAMED} more"] if len(items) > _NAMED else []
    return ", ".join([*map(line, items[:_NAMED]), *more])


def _compare(book: Book, name: str, read: Callable[[Collection[str]], Mapping[str, Reading]]) -> list[Check]:
    # The first attempt may take hours, so it does not count towards the time for retries.
    result = Comparison().add(read(()))

    def retry() -> tuple[bool, str]:
        nonlocal result
        result = result.add(read(result.suspects or ()))
        return result.finished, ""

    if not result.finished and all(each.error != TIMED_OUT for each in result.readings.values()):
        with contextlib.suppress(WaitTimeout):
            wait_for(f"a comparison of the {name}", retry, timeout_s=scaled(_RETRY_S, book.params.wait_timeout))
    return [result.check(node, name) for node in result.readings]


def same_schemas(book: Book) -> list[Check]:
    """Check that all members define the same databases, tables, views, sequences, triggers, routines and events.

    Args:
        book: The open book.
    """
    return _compare(book, "schema", lambda _: read_schemas(book))


def same_contents(book: Book) -> list[Check]:
    """Check that every InnoDB table has the same rows on all members.

    Args:
        book: The open book.
    """
    return _compare(book, "table contents", lambda tables: read_contents(book, tables))
