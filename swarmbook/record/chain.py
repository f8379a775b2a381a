"""The hash chain that links a cluster's runs."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.model import ledger
from swarmbook.model.ledger import BrokenChain, Chain, read_chain
from swarmbook.record.journal import Journal
from swarmbook.record.mismatch import AuditMismatch
from swarmbook.record.policy import Policy
from swarmbook.record.runs import RUN_FOLDER_NAME, list_run_folders


def link_to_previous(folder: Path) -> dict[str, str] | None:
    """Return the link from the new run in ``folder`` to the previous run; None for the first run.

    The link has the previous run's ID and the hash of the last line of its ledger, even if that run was killed. If that
    ledger's hash chain is broken, the hash of the whole ledger file is used instead.
    """
    others = [path for path in list_run_folders(folder.parent) if path.name != folder.name]
    if not others:
        return None
    return {"run": others[-1].name, **_ledger_digest(others[-1])}


def _ledger_digest(folder: Path) -> dict[str, str]:
    try:
        data = (folder / ledger.FILE).read_bytes()
    except OSError:
        data = b""
    try:
        return {"head": read_chain(data).head}
    except BrokenChain:
        return {"sha256": hashlib.sha256(data).hexdigest()}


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


def previous_link(chain: Chain) -> dict[str, Any] | None:
    """Return a run's link to the previous run; None for the first run, and for versions that recorded no link."""
    before = chain.run.get("before")
    return before if isinstance(before, dict) else None


def check_previous_run(folder: Path, chain: Chain, policy: Policy) -> str:
    """Check that the previous run matches this run's link to it, and describe the result.

    The result is empty if this run comes from a version that recorded no link.

    Raises:
        AuditMismatch: The previous run is missing or has changed.
    """
    if "before" not in chain.run:
        return ""
    before = previous_link(chain)
    if before is None:
        return "none: the first run of its cluster"
    name = str(before.get("run"))
    if not policy.in_runs_folder:
        return f"{name}, not available for comparison"
    if not RUN_FOLDER_NAME.fullmatch(name) or not (folder.resolve().parent / name).is_dir():
        raise AuditMismatch(f"the previous run is missing: {name}", code=Code.RUN_BEFORE_MISSING)
    other = folder.resolve().parent / name
    actual = _ledger_digest(other)
    if "head" in before and "head" in actual:
        matches = read_chain((other / ledger.FILE).read_bytes()).up_to(str(before["head"])) is not None
    else:
        matches = actual == {key: value for key, value in before.items() if key != "run"}
    if not matches:
        raise AuditMismatch(
            f"the previous run, {name}, has changed: its ledger was replaced or truncated",
            code=Code.RUN_BEFORE_DIFFERS,
        )
    same = "head" not in actual or actual["head"] == before.get("head")
    return f"{name}, unchanged" if same else f"{name}, unchanged except for lines appended later"
