"""Create a user's project from the shipped files, compare it with them, and upgrade it."""

import difflib
import hashlib
import importlib.metadata
import json
import posixpath
import re
import shutil
import tempfile
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from swarmbook import __version__
from swarmbook.base.codes import Code
from swarmbook.base.errors import ForeignData, OutOfOrder, UsageError, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted

#: The file in a project that records its swarmbook version and each file's original hash.
VERSION_FILE = ".swarmbook.json"
#: The folder that holds a copy of each file that an upgrade replaced or removed.
_BACKUP_FOLDER = ".swarmbook-backup"
_SHIPPED_PATTERNS = (
    "examples/*.crt",
    "examples/*.ipynb",
    "examples/*.py",
    "examples/*.yaml",
    "notebooks/*.ipynb",
    "notebooks/exercises/*.ipynb",
    "params/*.yaml",
    "docs/*.md",
    "docs/*.svg",
    "docs/*.png",
    "docs/ci/*",
    "docs/example/README.md",
    "docs/internals/*.md",
    "docs/internals/decisions/*.md",
)
_SHARE_FOLDER = "share/swarmbook/"
#: This file is installed in the share folder but never copied, because a project may have its own file of that name.
_CHANGELOG = "CHANGELOG.md"
#: The files of a project that has only runbooks, besides the manual. Each project path maps to its shipped file.
_RUNBOOK_FILES = {
    "notebooks/certificate_expiry.ipynb": "examples/certificate_expiry.ipynb",
    "notebooks/rolling_update.ipynb": "examples/rolling_update.ipynb",
    "params/servers.yaml": "examples/servers.yaml",
}
_LINK = re.compile(r"\[(?P<text>[^\[\]]*)\]\((?P<target>[^)\s]+)\)")


def shipped_files() -> dict[str, Path]:
    """Return the shipped files, by their path in a project.

    They come from the checkout if the package runs from one, and otherwise from the installed wheel.

    Raises:
        WorldError: The package was installed without them.
    """
    checkout = Path(__file__).resolve().parents[2]
    if (checkout / "pyproject.toml").exists() and (checkout / "notebooks").is_dir():
        paths = (path for pattern in _SHIPPED_PATTERNS for path in sorted(checkout.glob(pattern)))
        return {path.relative_to(checkout).as_posix(): path for path in paths if path.is_file()}
    installed = {}
    for file in importlib.metadata.files("swarmbook") or []:
        _, share, rest = file.as_posix().partition(_SHARE_FOLDER)
        # Skip the bytecode that pip compiles from the Python examples when it installs them.
        if share and rest != _CHANGELOG and "__pycache__" not in file.parts and Path(str(file.locate())).exists():
            installed[rest] = Path(str(file.locate())).resolve()
    if not installed:
        raise WorldError(
            "this installation does not include the notebooks",
            where=str(Path(__file__).parents[1]),
            wanted=f"files under {_SHARE_FOLDER} in the Python environment",
            seen="none",
            next=f"in the directory with the wheel: pip install --force-reinstall --no-deps swarmbook-{__version__}-*.whl",
        )
    return dict(sorted(installed.items()))


def has_only_runbooks(folder: Path) -> bool:
    """Tell whether the project in this folder was created by ``init --runbooks``."""
    return (folder / VERSION_FILE).exists() and "params/servers.yaml" in _read_project_version(folder)[1]


def _files_for(folder: Path, runbooks: bool = False) -> dict[str, bytes]:
    """Return the contents of a project's files, by their path."""
    files = {path: file.read_bytes() for path, file in shipped_files().items()}
    if not (has_only_runbooks(folder) or (runbooks and not (folder / VERSION_FILE).exists())):
        return files
    # Copy the whole manual, because its pages link to each other.
    project = {path: data for path, data in files.items() if path.startswith("docs/")}
    project |= {path: files[source] for path, source in _RUNBOOK_FILES.items()}
    omitted = files.keys() - project.keys()
    return {path: _adapt_links(path, data, omitted) if path.endswith(".md") else data for path, data in project.items()}


def _adapt_links(path: str, page: bytes, omitted: Collection[str]) -> bytes:
    """Adapt a page's links to a runbook project. A link to an omitted file is replaced by its text."""
    folder = posixpath.dirname(path)
    renamed = {source: copy for copy, source in _RUNBOOK_FILES.items()}

    def adapt(link: re.Match[str]) -> str:
        target = posixpath.normpath(posixpath.join(folder, link["target"]))
        if target in renamed:
            return f"[{link['text']}]({posixpath.relpath(renamed[target], folder)})"
        return link["text"] if target in omitted else link[0]

    return _LINK.sub(adapt, page.decode()).encode()


def _source_hash(path: str, data: bytes) -> str:
    """Hash a file's text. For a notebook, ignore the outputs, so that running it does not count as a change."""
    return hashlib.sha256("\n".join(_source_lines(path, data)).encode()).hexdigest()


def _read_project_version(folder: Path) -> tuple[str, dict[str, str]]:
    """Read a project's recorded version, and each file's original hash."""
    try:
        data = json.loads((folder / VERSION_FILE).read_text(encoding="utf-8"))
        files = {str(path): str(value) for path, value in data["files"].items()}
        if outside := [path for path in files if Path(path).is_absolute() or ".." in Path(path).parts]:
            raise ValueError(f"{outside[0]} is outside the project")
        return str(data["version"]), files
    except FileNotFoundError:
        raise OutOfOrder(
            "this is not a swarmbook project directory",
            where=str(folder / VERSION_FILE),
            wanted="a directory created by swarmbook init",
            next="swarmbook init DIR",
            code=Code.NO_COPY_OF_THE_BOOK,
        ) from None
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise WorldError(
            "the project's version file cannot be read",
            where=str(folder / VERSION_FILE),
            seen=str(error),
            next=f"delete the file, then run: swarmbook init {shell_quoted(folder)}",
        ) from None


def _save_project_version(folder: Path, version: str, files: Mapping[str, str]) -> None:
    write_atomic(folder / VERSION_FILE, json.dumps({"version": version, "files": files}, indent=2) + "\n")


def copy_to(folder: Path, *, runbooks: bool = False) -> list[str]:
    """Copy the shipped files into a folder, and return the paths written.

    Existing files are kept, so repeating the call completes an interrupted copy. With ``runbooks``, a new project gets
    none of the cluster's files.

    Raises:
        ForeignData: The folder has a file that swarmbook did not create, under the name of a shipped file.
    """
    files = _files_for(folder, runbooks)
    existing = [path for path in files if (folder / path).exists()]
    version, original = _read_project_version(folder) if (folder / VERSION_FILE).exists() else (__version__, {})
    current = {path: _source_hash(path, data) for path, data in files.items()}
    foreign = [
        path
        for path in existing
        if path not in original and _source_hash(path, (folder / path).read_bytes()) != current[path]
    ]
    if foreign:
        raise ForeignData(
            "existing files have the same names as the project's files",
            where=str(folder),
            wanted="a new directory, or one created by swarmbook init",
            seen=", ".join(foreign[:5]) + (" ..." if foreign[5:] else ""),
            next="swarmbook init OTHER-FOLDER",
        )
    written = []
    for path, data in files.items():
        if path not in existing:
            write_atomic(folder / path, data)
            written.append(path)
    # An existing file keeps its original hash, so that the user's changes to it can still be detected.
    marks = {**current, **{path: original[path] for path in existing if path in original}}
    _save_project_version(folder, version, {**original, **marks})
    return written


def upgrade(folder: Path) -> tuple[list[str], list[str], Path | None]:
    """Add the new files to a project, and replace or remove the files that the user has not changed.

    Files are backed up first, because a notebook that counts as unchanged may still hold the user's outputs and tags.

    Returns:
        The paths that were written, the paths that were removed, and the backup directory if one was needed.

    Raises:
        UsageError: The project is from a later version.
    """
    version, original = _read_project_version(folder)
    if _parse_version(version) > _parse_version(__version__):
        raise UsageError(
            "the project is from a later version of swarmbook; nothing was changed",
            where=str(folder / VERSION_FILE),
            wanted=f"{__version__} or earlier",
            seen=version,
            next=f"install swarmbook {version} or later",
        )
    files = _files_for(folder)
    current = {path: _source_hash(path, data) for path, data in files.items()}
    marks = {**current, **original}
    written = []
    removed = []
    backup = None
    for path in sorted(marks):
        file = folder / path
        mine = _source_hash(path, file.read_bytes()) if file.is_file() else None
        if mine != current.get(path):
            if mine != original.get(path) or file.is_symlink() or file.is_dir():
                continue  # keep the file as it is, because the user has edited, created or deleted it
            if mine is not None:
                if backup is None:
                    (folder / _BACKUP_FOLDER).mkdir(exist_ok=True)
                    backup = Path(tempfile.mkdtemp(prefix=f"{version}-", dir=folder / _BACKUP_FOLDER))
                (backup / path).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(file, backup / path)
            if path in files:
                write_atomic(file, files[path])
                written.append(path)
            else:
                file.unlink()
                removed.append(path)
        if path in current:
            marks[path] = current[path]
        else:
            del marks[path]
    # Record the new version only if every file was upgraded. The recorded version must be that of the oldest file,
    # because the message "changed since VERSION" quotes it.
    _save_project_version(folder, __version__ if marks == current else version, marks)
    return written, removed, backup


def _parse_version(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)[:3]]


@dataclass(frozen=True)
class Difference:
    """A project's file that differs from the shipped version.

    Args:
        description: Whether the user or swarmbook changed the file.
        lines: A unified diff from the project's file to the shipped file. For a notebook, only the cells' source is
            compared.
    """

    path: str
    description: str
    lines: tuple[str, ...] = ()

    def __str__(self) -> str:
        return "\n".join([f"{self.path}: {self.description}", *self.lines, ""])

    def to_json(self) -> dict[str, object]:
        return {"path": self.path, "what": self.description, "diff": list(self.lines)}


def differences(folder: Path) -> list[Difference]:
    """Compare a project with the files that this version ships."""
    version, original = _read_project_version(folder)
    files = _files_for(folder)
    changed = []
    for path in sorted({*files, *original}):
        mine = (folder / path).read_bytes() if (folder / path).is_file() else None
        theirs = files.get(path)
        if (mine and _source_hash(path, mine)) == (theirs and _source_hash(path, theirs)):
            continue
        what = _describe_change(path, version, mine, theirs, original)
        changed.append(Difference(path, what, tuple(_diff(path, mine, theirs))))
    return changed


def _describe_change(
    path: str, version: str, mine: bytes | None, theirs: bytes | None, original: Mapping[str, str]
) -> str:
    origin = original.get(path)
    if theirs is None:
        return "removed in this version"
    if mine is None:
        return "new in this version" if origin is None else "removed by you"
    mine_changed = _source_hash(path, mine) != origin
    theirs_changed = _source_hash(path, theirs) != origin
    if mine_changed and theirs_changed:
        return f"changed by you, and by swarmbook since {version}"
    return "changed by you" if mine_changed else f"changed by swarmbook since {version}"


def _diff(path: str, mine: bytes | None, theirs: bytes | None) -> Iterable[str]:
    if mine is None or theirs is None:
        return
    yield from difflib.unified_diff(
        _source_lines(path, mine), _source_lines(path, theirs), f"yours/{path}", f"shipped/{path}", n=2, lineterm=""
    )


def _source_lines(path: str, data: bytes) -> list[str]:
    """Return a file's lines. For a notebook, return only its cells' source, without outputs and execution counts."""
    text = data.decode("utf-8", errors="replace")
    if not path.endswith(".ipynb"):
        return text.splitlines()
    try:
        cells = json.loads(text)["cells"]
        lines = []
        for cell in cells:
            source = "".join(cell["source"])
            # Ignore empty cells, which JupyterLab adds after the last cell is run, and the cells that papermill adds to
            # point to an error.
            if source.strip() and "papermill-error-cell-tag" not in cell.get("metadata", {}).get("tags", ()):
                lines.append(f"# [{cell['cell_type']}] {cell.get('id', '')}")
                lines += source.splitlines()
        return lines
    except ValueError, KeyError, TypeError, AttributeError:
        return text.splitlines()
