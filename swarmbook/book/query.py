"""Support for the queries of the modules ``provision``, ``swarm``, ``consul`` and ``galera``."""

import contextlib
import functools
import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

lazy import pandas

from swarmbook.base.errors import CommandFailed, HostUnreachable, LoginRefused
from swarmbook.base.wait import scaled
from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_cached
from swarmbook.model.checks import Table
from swarmbook.params import load_params, phase_params
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe

_TIMEOUT_S = 15


@dataclass(frozen=True)
class Rows:
    """The result of a query. A row omits the values that are not known."""

    columns: Sequence[str]
    rows: Sequence[Mapping[str, object]]

    def table(self) -> Table:
        """Convert the values to text, for display."""
        cells = []
        for row in self.rows:
            cells.append([row.get(column, "") for column in self.columns])
        return Table(self.columns, cells)


def as_frame(query: Callable[[Book], Rows]) -> Callable[[Book], pandas.DataFrame]:
    """Make a query return a DataFrame. :func:`rows_of` runs the query without pandas, which is slow to import."""

    @functools.wraps(query)
    def frame(book: Book) -> pandas.DataFrame:
        result = rows_of(book, query)
        # With nullable types, a missing value does not turn a column of integers into floats.
        return pandas.DataFrame(result.rows, columns=result.columns).convert_dtypes()

    frame.__annotations__ = {"book": "Book", "return": "pandas.DataFrame"}
    frame.__signature__ = inspect.signature(frame, follow_wrapped=False)  # type: ignore[attr-defined]
    return frame


def rows_of(book: Book, query: Callable[[Book], object]) -> Rows:
    """Run a query that is decorated with :func:`as_frame`."""
    with all_parameters(book):
        rows: Rows = inspect.unwrap(query)(book)
    return rows


@contextlib.contextmanager
def all_parameters(book: Book) -> Iterator[None]:
    """Let a query that a reader types into a built-in notebook use parameters that the notebook does not declare."""
    declared = book.params
    if book.interactive and book.notebook is None:
        values = {name: getattr(declared, name) for name in phase_params(book.phase)}
        saved = load_params(book.file) if book.file else declared
        book.params = saved.model_copy(update=values)
    try:
        yield
    finally:
        book.params = declared


def ask_nodes[T](book: Book, probe_for: Callable[[str], Probe[T]], names: Iterable[str]) -> dict[str, T | str]:
    """Probe nodes in parallel. The result of a node that is down is ``unreachable`` or ``unresponsive``."""

    def ask(host: Host) -> T | str:
        try:
            timeout_s = scaled(_TIMEOUT_S, book.params.wait_timeout)
            return ask_cached(book, host, probe_for(host.name), quiet=True, timeout_s=timeout_s)
        except LoginRefused:
            raise
        except HostUnreachable:
            return "unreachable"
        except CommandFailed:
            return "unresponsive"

    return book.fleet.each(ask, book.ready(names))
