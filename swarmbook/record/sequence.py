"""Find the runs that were removed from a cluster's history, or added to it."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from swarmbook.record.chain import links_of, read_header
from swarmbook.record.journal import Journal
from swarmbook.record.runs import RUN_FOLDER_NAME

#: The first ledger event of each run, by run ID, oldest first.
Headers = Mapping[str, Mapping[str, Any]]


def read_headers(runs: Sequence[Path]) -> Headers:
    """Read the first ledger event of each run."""
    return {run.name: read_header(run) for run in runs}


def missing_runs(headers: Headers, *, in_store: bool) -> set[str]:
    """Return the IDs of the absent runs that another run links to."""
    linked: set[str] = set()
    for header in headers.values():
        linked.update(str(link.get("run")) for link in links_of(header, in_store=in_store))
    return {name for name in linked - headers.keys() if RUN_FOLDER_NAME.fullmatch(name)}


def order_problems(headers: Headers, journal: Journal | None) -> dict[str, str]:
    """Describe the evidence that runs were added or replaced, by run ID."""
    problems = _single_chain_problems(headers)
    if journal is not None and (origin := journal.origin()):
        recorded = journal.heads()
        for name, header in headers.items():
            if header.get("origin") == origin and name not in recorded:
                problems[name] = f"{name} claims to come from this computer, which did not record it"
    return problems


def _single_chain_problems(headers: Headers) -> dict[str, str]:
    """Check the runs of releases up to 0.3.0, each of which links to the folder just before it."""
    chained = {name: header for name, header in headers.items() if "follows" not in header}
    problems = {}
    for before, (name, header) in zip(["none", *chained], chained.items()):
        if "before" not in header:  # the run is damaged, or its format has no links
            continue
        links = links_of(header)
        named = str(links[0].get("run")) if links else "none"
        if named != before and (not links or named in chained):
            problems[name] = f"{name} records {named} as the previous run, but {before} was found"
    return problems
