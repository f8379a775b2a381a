"""The audit policy: the expected cluster, run and signers.

The policy comes from the auditor and from the folder's location, and never from the record under audit.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.errors import UsageError
from swarmbook.record.signing import SignatureInfo, allowed_signers


@dataclass(frozen=True)
class Policy:
    """The requirements that a run's folder must meet.

    Args:
        cluster: The expected cluster; empty if neither the folder's location nor an option determines it.
        in_runs_folder: The folder is in ``runs/CLUSTER``, so the previous run must be there too.
        signers: The allowed_signers files that apply.
        signers_given: Whether the auditor supplied the allowed_signers file. If so, that file must list every approver.
        second_approver: Someone other than the operator must have signed the plan.
        all_runs: All runs of the cluster are audited, so every linked run must be beside the folder.
        in_store: The runs come from a store, which must also have the runs of other computers.
        first_uses: The first run that used each approval for one run; None to look it up beside the folder.
        trusted_keys: Collects the keys that ``signers`` have accepted, for the other runs of one history; None to look
            up the key of every run.
    """

    root: Path
    run: str
    cluster: str = ""
    in_runs_folder: bool = False
    signers: tuple[Path, ...] = ()
    signers_given: bool = False
    second_approver: bool = False
    all_runs: bool = False
    in_store: bool = False
    first_uses: Mapping[str, str] | None = None
    trusted_keys: dict[tuple[str, str], SignatureInfo] | None = None


def policy_for(
    folder: Path, root: Path, *, signers: str | None = None, cluster: str | None = None, run: str | None = None
) -> Policy:
    """Return the policy for a run's folder.

    Args:
        signers: The only allowed_signers file to use. The default is SWARMBOOK_ALLOWED_SIGNERS. If that is unset, the
            files of the project, git, the cluster and the journal are combined.
        cluster: The expected cluster; by default the one in the path ``runs/CLUSTER``.
        run: The expected run ID; by default the folder's name.

    Raises:
        UsageError: The allowed_signers file is missing.
    """
    resolved = folder.resolve()
    in_place = resolved.parent.parent == (root / "runs").resolve()
    name = cluster or (resolved.parent.name if in_place else "")
    if in_place and cluster and cluster != resolved.parent.name:
        raise UsageError(
            "the run directory belongs to a different cluster",
            where=str(folder),
            wanted=cluster,
            seen=resolved.parent.name,
            next="omit --cluster, or choose a run of that cluster",
        )
    signers = signers or signers_from_environment()
    return Policy(
        root=root,
        run=run or resolved.name,
        cluster=name,
        in_runs_folder=in_place,
        signers=tuple(allowed_signers(root, name, signers)),
        signers_given=bool(signers),
    )


def signers_from_environment() -> str | None:
    """Return the allowed_signers file that the environment specifies, or None."""
    return os.environ.get("SWARMBOOK_ALLOWED_SIGNERS") or None
