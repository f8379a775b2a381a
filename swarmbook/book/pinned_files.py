"""Pin a project's files in a plan, and compare them before the plan is applied."""

import contextlib
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.base.secrets import mask
from swarmbook.base.text import first_lines
from swarmbook.model.file_digests import code_cells, content_digest, matches, size_digest
from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.plan import LOCAL_FILE, PinnedFiles
from swarmbook.model.project_files import MODULE_SUFFIXES, ProjectFiles, is_script, is_sql_dump
from swarmbook.params.launch import LaunchOptions

#: Data files are hashed, smallest first, up to this total. Only the size of the others is pinned.
_MAX_HASHED_BYTES = 256 << 20
_MAX_SHOWN_CHARACTERS = 100_000
_SHOWN_SUFFIXES = (".py", ".pyx", ".ipy", ".ipynb", ".sql")
_PLAN_FILE = re.compile(rb'\{\s+"cluster": "[^"]*",\s+"costs": \[')
_PRIVATE_KEY = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY-----")


def pin_files(notebooks: Sequence[UserNotebook], parameters: Mapping[str, Any], home: Path) -> PinnedFiles:
    """Hash the files of the notebooks' project. The secrets that the parameters refer to must be registered."""
    home = home.resolve()
    project = _project_files(notebooks, parameters, home)
    secret_files = _secret_files(notebooks, parameters, home)
    code = set(project.code)
    digests = {}
    gaps = project.gaps | dict.fromkeys(project.ignored_code, LOCAL_FILE)
    budget = _MAX_HASHED_BYTES
    for size, path in _by_size([*code, *project.data]):
        name = os.path.relpath(path, home)
        # An empty file is often an output that the shell has just created, as in `swarmbook plan | tee plan.txt`.
        if path not in code and (size == 0 or path in secret_files):
            continue
        if path not in code and size > budget:
            digests[name] = size_digest(size)
            continue
        try:
            content = Path(path).read_bytes()
        except OSError as error:
            gaps[path] = str(error.strerror)
            continue
        if path in code or not (_PLAN_FILE.match(content) or _PRIVATE_KEY.match(content)):
            digests[name] = content_digest(name, content)
            budget -= size
    private = {os.path.relpath(path, home) for path in project.ignored_code | project.output_code}
    return PinnedFiles(
        digests=digests,
        sources=_mentioned_sources(notebooks, parameters, digests.keys() - private, home),
        gaps={os.path.relpath(path, home): reason for path, reason in gaps.items()},
    )


def require_pinned_files(
    pinned: PinnedFiles, notebooks: Sequence[UserNotebook], parameters: Mapping[str, Any], home: Path
) -> None:
    """Raise UsageError if a pinned file differs, or if the project has new code."""
    home = home.resolve()
    problems = {}
    for name, digest in pinned.digests.items():
        if pinned.gaps.get(name) == LOCAL_FILE and not os.path.exists(home / name):
            continue  # another clone does not have the file
        if not matches(home / name, digest):
            problems[name] = "changed" if os.path.exists(home / name) else "removed"
    for name, source in pinned.sources.items():
        if _source_of(home / name) != source:
            problems.setdefault(name, "not as the plan shows it")
    for name in _new_code(pinned, _project_files(notebooks, parameters, home), home):
        problems[name] = "new"
    if problems:
        raise UsageError(
            "the project's files have changed since the plan was made; nothing was run",
            where=", ".join(notebook.reference for notebook in notebooks),
            seen="\n".join(first_lines([f"{name}: {problem}" for name, problem in sorted(problems.items())])),
            next="restore the files, or repeat swarmbook plan with --out FILE; "
            "keep files that change by themselves in outputs/, or list them in .gitignore",
        )


def _project_files(notebooks: Sequence[UserNotebook], parameters: Mapping[str, Any], home: Path) -> ProjectFiles:
    folders = [notebook.path.parent for notebook in notebooks]
    if any(notebook.is_plain for notebook in notebooks):  # these import from the working directory
        folders.append(home / (LaunchOptions.from_stored(parameters).cwd or Path.cwd()))
    return ProjectFiles(home, folders)


def _new_code(pinned: PinnedFiles, project: ProjectFiles, home: Path) -> list[str]:
    """List the new modules and scripts, and the new SQL files beside pinned ones, which a loop may run too."""
    sql_folders = {os.path.dirname(name) for name in pinned.digests if name.endswith(".sql")}
    names = [os.path.relpath(path, home) for path in project.code if os.access(path, os.R_OK)]
    for size, path in _by_size(path for path in project.data if path.endswith(".sql")):
        name = os.path.relpath(path, home)
        if size and os.path.dirname(name) in sql_folders and pinned.gaps.get(name) in (None, LOCAL_FILE):
            names.append(name)
    return [name for name in names if name not in pinned.digests]


def _by_size(paths: Iterable[str]) -> list[tuple[int, str]]:
    sized = []
    for path in paths:
        with contextlib.suppress(OSError):  # a temporary file has disappeared
            sized.append((os.path.getsize(path), path))
    return sorted(sized)


def _values(notebooks: Sequence[UserNotebook], parameters: Mapping[str, Any]) -> list[Any]:
    values = list(parameters.values())
    for notebook in notebooks:
        values += [declared.default for declared in notebook.parameters.values()]
    return values


def _referenced_paths(value: object) -> list[str]:
    if isinstance(value, Mapping):
        value = list(value.values())
    if isinstance(value, (list, tuple, set)):
        return [path for item in value for path in _referenced_paths(item)]
    if not isinstance(value, str):
        return []
    # The reference is the whole value, follows NAME=, or is quoted inside other text.
    return [*re.findall(r"(?:^|=)file:(?!//)(.+)", value), *re.findall(r"""['"=]file:(?!//)([^'"]+)""", value)]


def _secret_files(notebooks: Sequence[UserNotebook], parameters: Mapping[str, Any], home: Path) -> set[str]:
    """Return the files that ``file:PATH`` references name. Even a hash would help to guess their content."""
    files = set()
    for name in _referenced_paths(_values(notebooks, parameters)):
        for base in (home, Path.cwd()):
            files.add(os.path.abspath(base / os.path.expanduser(name)))
    return files


def _mentioned_sources(
    notebooks: Sequence[UserNotebook], parameters: Mapping[str, Any], names: Iterable[str], home: Path
) -> dict[str, list[str]]:
    """Return the code files whose name or folder the notebooks mention, directly or through other files.

    This guess selects only what the approver reads. Every file is pinned regardless.
    """
    reviewed: set[Path] = set()
    texts = [repr(_values(notebooks, parameters))]
    for notebook in notebooks:
        reviewed.update(path.resolve() for path in (notebook.path, *notebook.modules))
        texts += [cell.source for cell in notebook.cells]
        texts += [path.read_text("utf-8", "replace") for path in notebook.modules]
    code = [name for name in names if name.endswith(_SHOWN_SUFFIXES) or is_script(str(home / name))]
    candidates = {name: _keywords(Path(name)) for name in code if home / name not in reviewed}
    sources = {}
    while texts:
        words = set(re.findall(r"[\w-]+", "\n".join(texts)))
        texts = []
        for name, keywords in list(candidates.items()):
            if keywords & words:
                del candidates[name]
                if source := _source_of(home / name):
                    sources[name] = source
                    texts += source
    return sources


def _keywords(path: Path) -> set[str]:
    stem = re.split(r"[^\w-]", path.name)[0]
    if path.suffix in (*MODULE_SUFFIXES, ".ipynb") and stem != "__init__":
        return {stem}
    return {stem, path.parent.name}


def _source_of(path: Path) -> list[str]:
    """Return the masked lines of a code file; empty if it is unreadable, too long, or a database dump."""
    try:
        if path.suffix == ".ipynb":
            text = "\n\n".join(source for source, _ in code_cells(path.read_bytes()))
        else:
            with path.open(encoding="utf-8", errors="replace") as stream:
                text = stream.read(_MAX_SHOWN_CHARACTERS + 1)
    except OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return []
    if len(text) > _MAX_SHOWN_CHARACTERS or is_sql_dump(str(path)):
        return []
    return mask(text).splitlines()
