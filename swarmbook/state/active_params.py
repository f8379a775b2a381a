"""The parameter file that interactive notebooks use."""

from __future__ import annotations

import os
from pathlib import Path

from swarmbook.base.files import write_atomic

#: Names the file, for a notebook server that is started with it.
VARIABLE = "SWARMBOOK_PARAMS"
#: Keeps the file that was saved last by the form, below the book's folder.
_KEPT = Path("clusters", ".notebooks-follow")


def follow(root: Path, file: Path) -> str:
    """Let the notebooks follow a file from now on, and say so; or what they follow in its place.

    Args:
        root: The book's folder.
        file: The parameter file.
    """
    write_atomic(root / _KEPT, f"{os.path.relpath(file, root)}\n")
    named = os.environ.get(VARIABLE, "")
    return (
        "the notebooks now use this file"
        if not named or root / named == file
        else f"the notebooks still use the file in {VARIABLE}: {named}"
    )


def followed(root: Path, cluster: str, default: str) -> Path | None:
    """Return the parameter file for a notebook's cluster; nothing where there is none.

    That is the one which ``SWARMBOOK_PARAMS`` names, or else the one that was saved last. A notebook whose own cell
    names another cluster than the default is not about either: it follows ``params/CLUSTER.yaml``.

    Args:
        root: The book's folder.
        cluster: The cluster, as the notebook's cell names it.
        default: The name that the cell has as long as no one changes it.
    """
    if cluster == default:
        if named := os.environ.get(VARIABLE, ""):
            return root / named  # also if it is not there: who names one wants to hear of it
        if (root / _KEPT).is_file() and (kept := root / (root / _KEPT).read_text("utf-8").strip()).is_file():
            return kept
    file = root / "params" / f"{cluster}.yaml"
    return file if file.is_file() else None
