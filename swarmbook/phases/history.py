"""Phase 08: draw the timeline of the recorded runs."""

from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.errors import WorldError
from swarmbook.base.text import natural_sort_key, shell_quoted
from swarmbook.book.book import Book
from swarmbook.book.display import show_picture
from swarmbook.book.step import look
from swarmbook.model.checks import Table
from swarmbook.model.ledger import FILE, BrokenChain, read_chain
from swarmbook.model.rundir import RunFolder
from swarmbook.record.reader import from_chain
from swarmbook.render.drawing import CONTROL_HOST_LANE, timeline, total_duration, with_control_host

__all__ = ["course"]

WorkSpans = Sequence[tuple[str, float, float]]


@look(hosts=0)
def course(book: Book) -> Table:
    """Chart each host's activity during the run so far. An interactive notebook charts only its own activity.

    Raises:
        WorldError: The hash chain of the run's ledger is broken.
    """
    folder = RunFolder.of_this_process()
    work = work_spans_of_run(folder.path) if folder else book.transcript.work_since(0, book.opened)
    if work:
        title = f"Timeline of {'this run' if folder else 'this notebook'}"
        show_picture(timeline(work, title), f"{title}: the table below")
    spans: dict[str, list[tuple[float, float]]] = {}
    for host, begin, end in sorted(work, key=lambda item: (item[0] != CONTROL_HOST_LANE, natural_sort_key(item[0]))):
        spans.setdefault(host, []).append((begin, end))
    rows = [
        [host, "" if host == CONTROL_HOST_LANE else str(len(host_spans)), f"{total_duration(host_spans):.1f}"]
        for host, host_spans in spans.items()
    ]
    return Table(["host", "commands", "busy seconds"], rows)


def work_spans_of_run(folder: Path) -> WorkSpans:
    """Return the host, start and end of each command in a run's ledger, and of the local work.

    Times are in seconds since the start of the run, which may still be in progress.

    Raises:
        WorldError: The ledger's hash chain is broken.
    """
    path = folder / FILE
    try:
        record = from_chain(folder, read_chain(path.read_bytes()))
    except BrokenChain as error:
        raise WorldError(
            "the hash chain of this run's ledger is broken",
            where=str(path),
            seen=str(error),
            next=f"swarmbook audit {shell_quoted(folder)}",
        ) from None
    steps = [
        (step.began - record.began, step.began - record.began + step.seconds) for step in record.steps if step.began
    ]
    return with_control_host(steps, list(record.work()))
