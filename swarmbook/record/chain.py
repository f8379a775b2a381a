"""The hash links between a cluster's runs.

Runs can overlap, so the links branch and merge like git commits. A ledger's first event has three kinds of links:

``before``   the latest run that had ended in the same folder
``follows``  the other ended runs in that folder to which no sealed run linked yet
``stored``   the latest runs of other computers in the store
"""

import hashlib
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.model import ledger
from swarmbook.model.ledger import BrokenChain, Chain, read_chain
from swarmbook.record import manifest
from swarmbook.record.journal import Journal
from swarmbook.record.mismatch import AuditMismatch
from swarmbook.record.policy import Policy
from swarmbook.record.runs import RUN_FOLDER_NAME, list_run_folders
from swarmbook.record.sharing import is_running


def links_to_earlier_runs(folder: Path) -> dict[str, Any]:
    """Return the links ``before`` and ``follows`` for the new run in ``folder``."""
    ended = [run for run in list_run_folders(folder.parent) if run.name != folder.name and not is_running(run)]
    if not ended:
        return {"before": None, "follows": []}
    linked: set[str] = set()
    for run in ended:
        if (run / manifest.FILE).exists():
            linked.update(str(link.get("run")) for link in links_of(read_header(run)))
    *older, latest = ended
    return {
        "before": _link_to_folder(latest),
        "follows": [_link_to_folder(run) for run in older if run.name not in linked],
    }


def _link_to_folder(run: Path) -> dict[str, Any]:
    """Link to a run. ``unsealed`` tells a run that stopped before its manifest from one that lost the file later."""
    data = _read_ledger(run)
    link: dict[str, Any] = link_to(run.name, data)
    if "head" in link and not (run / manifest.FILE).exists() and read_chain(data).end is not None:
        link["unsealed"] = True
    return link


def link_to(run: str, ledger_data: bytes) -> dict[str, str]:
    """Return a run's ID with the hash of its last ledger line, or of the whole file if the hash chain is broken."""
    try:
        return {"run": run, "head": read_chain(ledger_data).head}
    except BrokenChain:
        return {"run": run, "sha256": hashlib.sha256(ledger_data).hexdigest()}


def _read_ledger(folder: Path) -> bytes:
    try:
        return (folder / ledger.FILE).read_bytes()
    except OSError:
        return b""


def read_header(folder: Path) -> dict[str, Any]:
    """Return the first event of a run's ledger without verifying it; empty if it is unreadable."""
    try:
        with (folder / ledger.FILE).open("rb") as stream:
            header = json.loads(stream.readline())
    except OSError, ValueError, RecursionError:
        return {}
    return header if isinstance(header, dict) else {}


def attribution(header: Mapping[str, Any]) -> dict[str, str]:
    """Return the operator and the reason in a ledger's first event. The operator is the signer, or else the login."""
    user = header.get("sudo_user") or header.get("user")
    login = f"{user}@{header.get('hostname', '')}" if user else ""
    return {"operator": str(header.get("signer") or login), "reason": str(header.get("reason") or "")}


def links_of(header: Mapping[str, Any], *, in_store: bool = False) -> list[dict[str, Any]]:
    """Return the links in a ledger's first event. The runs in ``stored`` are expected only in the store."""
    links = [header.get("before")]
    for kind in ("follows", "stored") if in_store else ("follows",):
        if isinstance(header.get(kind), list):
            links += header[kind]
    return [link for link in links if isinstance(link, dict)]


def check_identity(chain: Chain, policy: Policy) -> None:
    """Check that the ledger names the expected run and cluster.

    Raises:
        AuditMismatch: The ledger belongs to another cluster or another run.
    """
    run = str(chain.run.get("run", ""))
    cluster = str(chain.run.get("cluster", ""))
    if policy.cluster and cluster != policy.cluster:
        raise AuditMismatch(
            f"a run of another cluster: found {cluster or '(none)'}, expected {policy.cluster}",
            code=Code.RECORD_OF_ANOTHER_CLUSTER,
        )
    if run != policy.run:
        raise AuditMismatch(
            f"the record of another run: found {run}, expected {policy.run}; the directory was copied or renamed",
            code=Code.RECORD_REPLAYED,
            next="" if policy.in_runs_folder else f"if you renamed the copy: swarmbook audit RUN --run {run[:40]}",
        )


def ledger_up_to_journaled_head(chain: Chain, policy: Policy) -> Chain | None:
    """Return the part of the ledger that this computer's journal confirms; None if the journal lacks the run.

    That part ends at the line whose hash the journal recorded last.

    Raises:
        AuditMismatch: The ledger does not contain that hash.
    """
    head = Journal(policy.root, policy.cluster).heads().get(policy.run) if policy.in_runs_folder else None
    if head is None:
        return None
    if (recorded := chain.up_to(head)) is None:
        raise AuditMismatch(
            f"{ledger.FILE} differs from what this computer recorded: it was rewritten or truncated",
        )
    return recorded


def check_previous_runs(folder: Path, chain: Chain, policy: Policy) -> str:
    """Check that the earlier runs match this run's links to them, and describe the result.

    The result is empty if this run comes from a version that recorded no link.

    Raises:
        AuditMismatch: An earlier run is missing or has changed.
    """
    if "before" not in chain.run:
        return ""
    links = links_of(chain.run, in_store=policy.in_store)
    if not links:
        return "none: the first run of its cluster"
    # Releases up to 0.3.0 could link to a run that was still open, and therefore not copied with the others.
    if policy.in_runs_folder or (policy.all_runs and "follows" in chain.run):
        return "; ".join(_check_link(folder.resolve().parent, link) for link in links)
    return f"{links[0].get('run')}, not available for comparison"


def _check_link(parent: Path, link: Mapping[str, Any]) -> str:
    name = str(link.get("run"))
    if not RUN_FOLDER_NAME.fullmatch(name) or not (parent / name).is_dir():
        raise AuditMismatch(f"the previous run is missing: {name}", code=Code.RUN_BEFORE_MISSING)
    data = _read_ledger(parent / name)
    actual = link_to(name, data)
    if actual.items() <= link.items():
        return f"{name}, unchanged"
    if "head" in actual and read_chain(data).up_to(str(link.get("head"))) is not None:
        return f"{name}, unchanged except for lines appended later"
    raise AuditMismatch(
        f"the previous run, {name}, has changed: its ledger was replaced or truncated",
        code=Code.RUN_BEFORE_DIFFERS,
    )
