"""The private files in which a comparison leaves its findings, outside the run's record."""

import contextlib
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import BinaryIO

from swarmbook.base.external_errors import translate_errors
from swarmbook.base.gitignore import add_to_gitignore
from swarmbook.record.runs import create_run_folder
from swarmbook.state.cluster import Cluster

Write = Callable[[bytes], None]

#: A file has this suffix until its part of the comparison has finished.
_PARTIAL_SUFFIX = ".partial"


def writing_to(path: Path) -> contextlib.AbstractContextManager[None]:
    """Report an error of the local disk as such, even while a node's output is being read."""
    return translate_errors(
        "the findings cannot be written", where=str(path), next="make room on this computer, and repeat the command"
    )


def create_folder(cluster: Cluster) -> Path:
    """Create a new folder that only its owner can read, and that Git ignores."""
    parent = cluster.root / "set-aside"
    with writing_to(parent):
        folder = create_run_folder(parent / cluster.name)
        folder.chmod(0o700)
    add_to_gitignore(parent)
    return folder


@contextlib.contextmanager
def findings_file(path: Path, header: bytes = b"") -> Iterator[Write]:
    """Yield a function that appends to a file. The file exists only if something is written."""
    partial = path.with_name(path.name + _PARTIAL_SUFFIX)
    file: BinaryIO | None = None

    def write(data: bytes) -> None:
        nonlocal file
        try:
            if file is None:
                file = os.fdopen(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb")
                file.write(header)
            file.write(data)
        except OSError:
            with writing_to(partial):
                raise

    try:
        yield write
    finally:
        if file is not None:
            with writing_to(partial):
                file.close()
    if file is not None:
        with writing_to(path):
            partial.rename(path)
