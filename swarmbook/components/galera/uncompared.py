"""Find and remove the files in which a member lists the tables that a schema change may have given different rows."""

from __future__ import annotations

from collections.abc import Collection

from swarmbook.agent.paths import UNCOMPARED
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, number

_LIST_SCRIPT = """cd @{folder} 2>/dev/null || exit 0
grep -H '' [0-9]* 2>/dev/null | as marker"""


def _folder(book: Book) -> str:
    return f"{data_folder(book.params)}/{UNCOMPARED.name}"


def markers_probe(folder: str) -> Probe[tuple[tuple[int, str], ...]]:
    """Build a probe for the number of each file in the folder, with the table that the file names."""

    def read(facts: Facts) -> tuple[tuple[int, str], ...]:
        entries = (entry.partition(":") for entry in facts.get("marker", ()) if entry)
        return tuple((number(file), table) for file, _, table in entries)

    return Probe(sh(_LIST_SCRIPT, folder=folder), read)


def find_markers(book: Book, tables: Collection[str]) -> set[int]:
    """Return the members' files for some tables, named as ``database.table``. Without tables, return all files."""
    probe = markers_probe(_folder(book))
    by_node = book.fleet.each(lambda host: host.ask(probe, quiet=True), book.params.members())
    return {file for markers in by_node.values() for file, table in markers if not tables or table in tables}


def remove_markers(book: Book, markers: Collection[int]) -> None:
    """Remove the files that :func:`find_markers` returned before a comparison, and their copies. A newer file stays."""
    if markers:
        command = sh("rm -f @{paths}", paths=[f"{_folder(book)}/{file}" for file in sorted(markers)])
        book.fleet.each(lambda host: host.run(command), book.params.members())
