"""The parameter file that interactive notebooks use."""

import os
from pathlib import Path

from swarmbook.base.files import write_atomic

#: The environment variable that selects the file for a notebook server.
PARAMS_VARIABLE = "SWARMBOOK_PARAMS"
#: This file holds the path of the parameter file that was last saved from the parameter form. Paths are relative to the
#: project directory.
_LAST_SAVED_FILE = Path("clusters", ".notebooks-follow")


def set_active_params(root: Path, file: Path) -> str:
    """Make ``file`` the notebooks' parameter file, and return a message that says which file they will use."""
    write_atomic(root / _LAST_SAVED_FILE, f"{os.path.relpath(file, root)}\n")
    named = os.environ.get(PARAMS_VARIABLE, "")
    return (
        "the notebooks now use this file"
        if not named or root / named == file
        else f"the notebooks still use the file in {PARAMS_VARIABLE}: {named}"
    )


def active_params(root: Path, cluster: str, default: str) -> Path | None:
    """Return the parameter file for a notebook's cluster, or None.

    If ``cluster`` equals ``default``, use the file named by ``SWARMBOOK_PARAMS``, or else the file that was last saved
    from the parameter form. In all other cases, use ``params/CLUSTER.yaml`` if it exists.
    """
    if cluster == default:
        if named := os.environ.get(PARAMS_VARIABLE, ""):
            return root / named  # return the path even if the file is missing, so that the user gets an error
        if (root / _LAST_SAVED_FILE).is_file() and (
            saved := root / (root / _LAST_SAVED_FILE).read_text("utf-8").strip()
        ).is_file():
            return saved
    file = root / "params" / f"{cluster}.yaml"
    return file if file.is_file() else None
