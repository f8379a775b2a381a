"""Copy finished runs to a store at any fsspec address."""

from __future__ import annotations

import contextlib
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.base.text import many
from swarmbook.base.translate import words
from swarmbook.model import ledger
from swarmbook.model.ledger import BrokenChain, read_chain
from swarmbook.record.evidence import BY_HAND
from swarmbook.record.index import index_html
from swarmbook.record.reader import SUMMARY
from swarmbook.record.runs import STAMP, runs_in

#: The last file of a run to be copied: a run that has it in the store is there whole.
_LAST = ledger.FILE


def is_address(text: str) -> bool:
    """Tell an address from a folder of this computer."""
    return "://" in text


def copied(parent: Path, address: str, limit_s: float) -> tuple[bool, str]:
    """Copy a cluster's runs that are missing from the store, and write the store's index.

    A run that is already in the store is never overwritten.

    Args:
        parent: The cluster's folder of runs.
        address: Of the store; the cluster has a folder in it.
        limit_s: Seconds after which it is given up. The next run copies what is missing.

    Returns:
        Whether all is there, and one line: how much, or why not.
    """
    done = (False, f"not copied within {limit_s:g} s")

    def work() -> None:
        nonlocal done
        try:
            done = True, _copy(parent, address)
        except UsageError as error:
            done = False, f"not copied: {error.seen}; {error.next}"
        except Exception as error:  # each kind of store has errors of its own
            done = False, f"not copied: {words(error)}"

    copying = threading.Thread(target=work, daemon=True)
    copying.start()
    copying.join(limit_s)
    whole, said = done
    return whole, f"runs in {address}: {said}"


def _copy(parent: Path, address: str) -> str:
    fs, root = _open(f"{address.rstrip('/')}/{parent.name}")
    there = {Path(path).parent.name for path in fs.glob(f"{root}/*/{_LAST}")}
    new = [folder for folder in runs_in(parent) if folder.name not in there and not _goes_on(folder)]
    for folder in new:
        files = sorted((path for path in folder.rglob("*") if path.is_file()), key=lambda path: path.name == _LAST)
        targets = [f"{root}/{folder.name}/{path.relative_to(folder).as_posix()}" for path in files]
        if not getattr(fs, "async_impl", False):  # stores of objects have no folders
            for place in {target.rpartition("/")[0] for target in targets}:
                fs.makedirs(place, exist_ok=True)
        fs.put([str(path) for path in files[:-1]], targets[:-1])
        fs.put_file(str(files[-1]), targets[-1])
    if new:
        _write_index(fs, root, parent.name)
    return f"{many(len(new), 'run')} copied, {many(len(there) + len(new), 'run')} in the store"


def _goes_on(folder: Path) -> bool:
    """Tell a notebook that someone is still running by hand; a headless run that has no end was killed."""
    try:
        chain = read_chain((folder / _LAST).read_bytes())
    except (OSError, BrokenChain):
        return not (folder / _LAST).exists()
    return chain.end is None and str(chain.run.get("note", "")).startswith(BY_HAND)


def _write_index(fs: Any, root: str, cluster: str) -> None:
    """Write the index over all runs in the store, also those of other computers."""
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as aside:
        parent = Path(aside) / cluster
        for path, data in fs.cat(fs.glob(f"{root}/*/{SUMMARY}"), on_error="omit").items():
            folder = parent / Path(path).parent.name
            if not STAMP.fullmatch(folder.name):
                continue
            folder.mkdir(parents=True)
            (folder / SUMMARY).write_bytes(data)
            (folder / "report.html").touch()  # to which the index leads
        # Its summaries are read as those of strangers: each is text to the page.
        fs.pipe_file(f"{root}/index.html", index_html(parent).encode())


@contextlib.contextmanager
def fetched(address: str) -> Iterator[Path]:
    """Give a run, or all runs of a cluster, as a folder of this computer; it is removed afterwards.

    Args:
        address: Of the run's folder, or of the cluster's.

    Raises:
        UsageError: It is not there, or cannot be reached.
    """
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as aside:
        parts = address.rstrip("/").split("/")
        # A run's folder lies in one with the cluster's name, as it does at home.
        folder = Path(aside, *parts[-2:]) if STAMP.fullmatch(parts[-1]) else Path(aside, parts[-1])
        folder.parent.mkdir(exist_ok=True)
        try:
            fs, root = _open(address)
            if not fs.isdir(root):
                raise FileNotFoundError("no files were found")
            fs.get(root, str(folder), recursive=True)
        except UsageError:
            raise
        except Exception as error:  # each kind of store has errors of its own
            raise UsageError(
                "no run can be read from this address", where=address, seen=words(error),
                next="use the address of a run directory, or of a cluster's runs directory"
            ) from error  # fmt: skip
        yield folder


def _open(address: str) -> tuple[Any, str]:
    from fsspec.core import url_to_fs

    try:
        fs, root = url_to_fs(address)
    except ImportError as error:  # it names the package
        raise UsageError(
            "a package for this kind of store is not installed", where=address, seen=str(error),
            next="pip install 'swarmbook[s3]' for S3, or install the package named above"
        ) from None  # fmt: skip
    return fs, str(root).rstrip("/")
