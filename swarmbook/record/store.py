"""Copy finished runs to a store at any fsspec address."""

from __future__ import annotations

import contextlib
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.base.external_errors import describe_error
from swarmbook.base.text import format_count, shell_quoted
from swarmbook.model import ledger
from swarmbook.model.ledger import BrokenChain, read_chain
from swarmbook.record.evidence import INTERACTIVE_NOTE_PREFIX
from swarmbook.record.index import index_html
from swarmbook.record.reader import SUMMARY
from swarmbook.record.runs import RUN_FOLDER_NAME, list_run_folders

#: The file that is copied last. Its presence in the store shows that the run is complete.
_COMPLETION_MARKER = ledger.FILE


def is_store_url(text: str) -> bool:
    """Tell whether a location is a store's URL rather than a local folder."""
    return "://" in text


def copy_runs(parent: Path, address: str, limit_s: float) -> tuple[bool, str]:
    """Copy a cluster's runs that are missing from the store, and write the store's index.

    A run that is already in the store is never overwritten.

    Args:
        address: The store's URL. Each cluster has a folder in it.
        limit_s: The timeout. The next run copies whatever is still missing.

    Returns:
        Whether the copy is complete, and one line with the counts or the reason for the failure.
    """
    result = (False, f"not copied within {limit_s:g} s")

    def work() -> None:
        nonlocal result
        try:
            result = True, _copy_new_runs(parent, address)
        except UsageError as error:
            result = False, f"not copied: {error.seen}; {error.next}"
        except Exception as error:  # each fsspec backend raises its own exception types
            result = False, f"not copied: {describe_error(error)}"

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    thread.join(limit_s)
    complete, message = result
    return complete, f"runs in {address}: {message}"


def _copy_new_runs(parent: Path, address: str) -> str:
    fs, root = _open_store(f"{address.rstrip('/')}/{parent.name}")
    stored = {Path(path).parent.name for path in fs.glob(f"{root}/*/{_COMPLETION_MARKER}")}
    new = [folder for folder in list_run_folders(parent) if folder.name not in stored and not _is_still_open(folder)]
    for folder in new:
        files = sorted(
            (path for path in folder.rglob("*") if path.is_file()), key=lambda path: path.name == _COMPLETION_MARKER
        )
        targets = [f"{root}/{folder.name}/{path.relative_to(folder).as_posix()}" for path in files]
        if not getattr(fs, "async_impl", False):  # create folders, except in object stores, which have none
            for directory in {target.rpartition("/")[0] for target in targets}:
                fs.makedirs(directory, exist_ok=True)
        fs.put([str(path) for path in files[:-1]], targets[:-1])
        fs.put_file(str(files[-1]), targets[-1])
    if new:
        _write_index(fs, root, parent.name)
    return f"{format_count(len(new), 'run')} copied, {format_count(len(stored) + len(new), 'run')} in the store"


def _is_still_open(folder: Path) -> bool:
    """Tell whether a run is an interactive session that is still open.

    An unfinished headless run is treated as killed, not as open.
    """
    try:
        chain = read_chain((folder / _COMPLETION_MARKER).read_bytes())
    except (OSError, BrokenChain):
        return not (folder / _COMPLETION_MARKER).exists()
    return chain.end is None and str(chain.run.get("note", "")).startswith(INTERACTIVE_NOTE_PREFIX)


def _write_index(fs: Any, root: str, cluster: str) -> None:
    """Write the index of all runs in the store, including those from other computers."""
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as temporary:
        parent = Path(temporary) / cluster
        for path, data in fs.cat(fs.glob(f"{root}/*/{SUMMARY}"), on_error="omit").items():
            folder = parent / Path(path).parent.name
            if not RUN_FOLDER_NAME.fullmatch(folder.name):
                continue
            folder.mkdir(parents=True)
            (folder / SUMMARY).write_bytes(data)
            (folder / "report.html").touch()  # create a placeholder, so that the index links to the report
        # The summaries are untrusted. index_html escapes their content.
        fs.pipe_file(f"{root}/index.html", index_html(parent).encode())


@contextlib.contextmanager
def downloaded_runs(address: str) -> Iterator[Path]:
    """Download a run, or all runs of a cluster, into a temporary folder, and yield its path.

    Raises:
        UsageError: The address does not exist or cannot be reached.
    """
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as temporary:
        parts = address.rstrip("/").split("/")
        # Keep the layout CLUSTER/RUN of the local runs directory.
        folder = Path(temporary, *parts[-2:]) if RUN_FOLDER_NAME.fullmatch(parts[-1]) else Path(temporary, parts[-1])
        folder.parent.mkdir(exist_ok=True)
        try:
            fs, root = _open_store(address)
            if not fs.isdir(root):
                raise FileNotFoundError("no files were found")
            fs.get(root, str(folder), recursive=True)
        except UsageError:
            raise
        except Exception as error:  # each fsspec backend raises its own exception types
            raise UsageError(
                "no run can be read from this address",
                where=address,
                seen=describe_error(error),
                next="use the address of a run directory, or of a cluster's runs directory",
            ) from error
        yield folder


def _open_store(address: str) -> tuple[Any, str]:
    from fsspec.core import url_to_fs

    try:
        fs, root = url_to_fs(address)
    except ImportError as error:  # the message names the missing package
        raise UsageError(
            "a package for this kind of store is not installed",
            where=address,
            seen=str(error),
            next=f"install the package named above; for S3: {shell_quoted(sys.executable)} -m pip install s3fs",
        ) from None
    return fs, str(root).rstrip("/")
