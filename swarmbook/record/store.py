"""Write and read the runs in a store at any fsspec address."""

import contextlib
import shutil
import sys
import tempfile
import threading
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from pathlib import Path
from typing import Any

lazy from fsspec.core import url_to_fs

from swarmbook.base.errors import UsageError
from swarmbook.base.external_errors import describe_error
from swarmbook.base.text import format_count, shell_quoted
from swarmbook.model import ledger
from swarmbook.record.approvals import RECORDED_APPROVALS
from swarmbook.record.chain import link_to
from swarmbook.record.index import index_html
from swarmbook.record.manifest import is_viewer_file, without_viewer_files
from swarmbook.record.reader import SUMMARY
from swarmbook.record.runs import RUN_FOLDER_NAME, list_run_folders, run_order
from swarmbook.record.sharing import is_running

#: The file that is copied last. Its presence in the store shows that the run is complete.
_COMPLETION_MARKER = ledger.FILE
#: A new run links to at most this many stored runs, and waits at most this long for them.
_MAX_LINKS = 10
_LINK_TIMEOUT_S = 15.0


class StoreUnavailable(Exception):
    """The store failed or did not answer in time. The message briefly says why."""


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
    try:
        message = _with_timeout(lambda: _copy_new_runs(parent, address), limit_s)
    except StoreUnavailable as reason:
        return False, f"runs in {address}: not copied: {reason}"
    return True, f"runs in {address}: {message}"


def latest_stored_runs(parent: Path, address: str) -> list[dict[str, str]]:
    """Return links to the latest runs that the store has and the cluster's local runs directory lacks."""

    def read_links() -> list[dict[str, str]]:
        fs, root = _open_store(f"{address.rstrip('/')}/{parent.name}")
        foreign = [name for name in _stored_names(fs, root) if not (parent / name).exists()]
        latest = sorted(foreign, key=run_order)[-_MAX_LINKS:]
        return [link_to(name, fs.cat_file(f"{root}/{name}/{ledger.FILE}")) for name in latest]

    try:
        return _with_timeout(read_links, _LINK_TIMEOUT_S)
    except StoreUnavailable:  # the copy after the run reports this
        return []


def stored_approvals(address: str, cluster: str, limit_s: float) -> list[tuple[str, bytes, bytes]]:
    """Return every signed approval in a cluster's stored runs: the run ID, its content, and the run's summary.

    Raises:
        StoreUnavailable: The store cannot be read.
    """

    def read_approvals() -> list[tuple[str, bytes, bytes]]:
        fs, root = _open_store(f"{address.rstrip('/')}/{cluster}")
        try:
            fs.ls(root)  # glob would report an unreadable folder as empty
        except FileNotFoundError:
            return []
        paths = [path for path in fs.glob(f"{root}/*/{RECORDED_APPROVALS}") if not is_viewer_file(Path(path).name)]
        contents = fs.cat(paths) if paths else {}
        runs = {path: Path(path).parent.name for path in contents}
        files = fs.cat([f"{root}/{run}/summary.json" for run in set(runs.values())], on_error="omit") if runs else {}
        summaries = {Path(path).parent.name: summary for path, summary in files.items()}
        return [(run, contents[path], summaries.get(run, b"")) for path, run in runs.items()]

    return _with_timeout(read_approvals, limit_s)


def _with_timeout[T](work: Callable[[], T], limit_s: float) -> T:
    result: Future[T] = Future()

    def call() -> None:
        try:
            result.set_result(work())
        except UsageError as error:
            result.set_exception(StoreUnavailable(f"{error.seen}; {error.next}"))
        except Exception as error:  # each fsspec backend raises its own exception types
            result.set_exception(StoreUnavailable(describe_error(error)))

    threading.Thread(target=call, daemon=True).start()
    if not wait([result], limit_s).done:
        raise StoreUnavailable(f"timed out after {limit_s:g} s")
    return result.result()


def _stored_names(fs: Any, root: str) -> set[str]:
    names = (Path(path).parent.name for path in fs.glob(f"{root}/*/{_COMPLETION_MARKER}"))
    return set(filter(RUN_FOLDER_NAME.fullmatch, names))


def _copy_new_runs(parent: Path, address: str) -> str:
    fs, root = _open_store(f"{address.rstrip('/')}/{parent.name}")
    stored = _stored_names(fs, root)
    new = [folder for folder in list_run_folders(parent) if folder.name not in stored and _has_ended(folder)]
    for folder in new:
        _upload(fs, folder, f"{root}/{folder.name}")
    if new:
        _write_index(fs, root, parent.name)
    return f"{format_count(len(new), 'run')} copied, {format_count(len(stored) + len(new), 'run')} in the store"


def _has_ended(folder: Path) -> bool:
    return (folder / _COMPLETION_MARKER).exists() and not is_running(folder)


def _upload(fs: Any, folder: Path, target: str) -> None:
    marker = folder / _COMPLETION_MARKER
    files = [path for path in without_viewer_files(folder, folder.rglob("*")) if path.is_file() and path != marker]
    targets = [f"{target}/{path.relative_to(folder).as_posix()}" for path in files]
    if getattr(fs, "async_impl", False):  # an object store has no folders, and writes each file atomically
        fs.put([str(path) for path in files], targets)
        fs.put_file(str(marker), f"{target}/{marker.name}")
        return
    for directory in {target, *(name.rpartition("/")[0] for name in targets)}:
        fs.makedirs(directory, exist_ok=True)
    for path, name in zip(files, targets):
        fs.put_file(str(path), name)
    # Another computer may link to the ledger at any time, so it must never be visible in part.
    temporary = f"{target}.{uuid.uuid4().hex}.part"
    fs.put_file(str(marker), temporary)
    fs.mv(temporary, f"{target}/{marker.name}")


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
    """Download a run, a cluster's runs or a whole store into a temporary folder, and yield its path.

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
        _remove_incomplete_uploads(folder)
        yield folder


def _remove_incomplete_uploads(download: Path) -> None:
    if RUN_FOLDER_NAME.fullmatch(download.name):
        return
    for folder in [*download.glob("*"), *download.glob("*/*")]:
        if RUN_FOLDER_NAME.fullmatch(folder.name) and folder.is_dir() and not (folder / _COMPLETION_MARKER).exists():
            shutil.rmtree(folder)


def _open_store(address: str) -> tuple[Any, str]:
    try:
        fs, root = url_to_fs(address)
    except ImportError as error:  # the message names the missing package
        raise UsageError(
            "a package for this kind of store is not installed",
            where=address,
            seen=str(error),
            next=f"install the package named above; for S3: {shell_quoted(sys.executable)} -m pip install s3fs",
        ) from None
    fs.invalidate_cache()  # other computers write to the store too
    return fs, str(root).rstrip("/")
