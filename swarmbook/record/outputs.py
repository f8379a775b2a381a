"""The files that a notebook writes into its run's record."""

import contextlib
import shutil
from pathlib import Path

from swarmbook.base.secrets import mask
from swarmbook.model.rundir import RunFolder

_CHUNK_CHARACTERS = 1 << 20
#: Consecutive chunks overlap, so that a secret at their boundary is found.
_OVERLAP_CHARACTERS = 1 << 14


def output_files(folder: Path) -> list[Path]:
    """List the output files of the run in ``folder``."""
    return sorted(path for path in RunFolder(folder).outputs.rglob("*") if path.is_symlink() or not path.is_dir())


def withhold_unfit_outputs(folder: Path, destination: Path) -> list[str]:
    """Move the output files that a record must not contain to ``destination``, and return a warning for each."""
    outputs = RunFolder(folder).outputs
    warnings = []
    for path in [outputs] if outputs.is_symlink() else output_files(folder):
        name = path.relative_to(folder)
        if reason := _reason_to_withhold(path, str(name)):
            target = destination / name
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.move(path, target)
            warnings.append(f"warning: {name} {reason}, so it was moved out of the record, to {target}")
    with contextlib.suppress(OSError):  # only an empty folder is removed
        outputs.rmdir()
    return warnings


def _reason_to_withhold(path: Path, name: str) -> str:
    if path.is_symlink() or not path.is_file():
        return "is not a regular file"
    if name.encode(errors="replace").decode() != name:
        return "has a name that is not UTF-8"
    try:
        return "contains a secret" if mask(name) != name or _contains_secret(path) else ""
    except OSError:
        return "cannot be read"


def _contains_secret(path: Path) -> bool:
    text = ""
    with path.open(encoding="utf-8", errors="replace", newline="") as stream:
        while chunk := stream.read(_CHUNK_CHARACTERS):
            text = text[-_OVERLAP_CHARACTERS:] + chunk
            if mask(text) != text:
                return True
    return False
