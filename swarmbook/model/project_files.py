"""Find and classify the files that a user's notebook could load."""

import fnmatch
import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Sequence
from pathlib import Path

from swarmbook.model.rundir import APPROVERS_FILE

MODULE_SUFFIXES = (".py", ".pyc", ".pyx", ".so", ".pth", ".ipy")
SCRIPT_SUFFIXES = (".sh", ".bash", ".zsh", ".ps1", ".pl", ".rb", ".R", ".r", ".jl", ".lua", ".awk")
#: If a folder and its subfolders have more data files of one type than this, those files are left out.
MAX_DATA_FILES = 1000

_PROJECT_MARKERS = (APPROVERS_FILE, ".swarmbook.json", ".git")
_OUTPUT_FOLDERS = frozenset(("log", "logs", "out", "output", "outputs"))
_TOOL_FOLDERS = frozenset((
    ".git", ".hg", ".svn", ".idea", ".vscode", ".terraform", ".swarmbook-backup", ".ssh", "node_modules", "__pycache__",
    ".ipynb_checkpoints", ".virtual_documents", ".cache", ".hypothesis", ".mypy_cache", ".pytest_cache", ".ruff_cache",
))  # fmt: skip
#: A subfolder with one of these entries is a Python environment, a run record, or swarmbook's folder of keys.
_FOREIGN_FOLDER_MARKERS = frozenset(("pyvenv.cfg", "conda-meta", "ledger.jsonl", ".records"))
_SKIPPED_PATTERNS = (
    *("*.log", "*.log.[0-9]*", "*.out"),
    *("*~", ".*.sw?", ".~*", ".DS_Store", ".jupyter_ystore.db", ".git"),
    *(".env", ".env.*", ".netrc", ".pgpass", ".my.cnf", "*.key"),
    *("*.sig", APPROVERS_FILE),
)
_SKIPPED_FILE = re.compile("|".join(map(fnmatch.translate, _SKIPPED_PATTERNS)))
_SQL_DUMP = re.compile(
    rb"(?i)^-- (\w+ )?([\d.]+ )?(\w*SQL|MariaDB|database) ([\d.]\S* )?dump|^PRAGMA foreign_keys=OFF", re.MULTILINE
)
_RUN_FOLDER = re.compile(r"\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ")


def project_folders(home: Path, folders: Iterable[Path]) -> list[Path]:
    """Return the top folders of the projects that contain ``home`` and ``folders``, without nested ones."""
    tops = {_top_folder(folder.resolve()) for folder in (home, *folders)}
    return sorted(top for top in tops if tops.isdisjoint(top.parents))


def _top_folder(start: Path) -> Path:
    for folder in (start, *start.parents):
        if str(folder) == os.path.realpath(os.path.expanduser("~")):  # a repository here holds personal settings
            break
        has_layout = (folder / "notebooks").is_dir() and (folder / "params").is_dir()
        if has_layout or any(os.path.exists(folder / marker) for marker in _PROJECT_MARKERS):
            return folder
    return start


def private_files(paths: Sequence[Path], home: Path, notebook_folder: Path) -> set[Path]:
    """Select the files that git ignores. They often hold passwords, so their text stays out of plans and records."""
    if not paths:
        return set()
    ignored: set[Path] = set()
    for top in project_folders(home, [notebook_folder]):
        ignored.update(map(Path, _ignored_by_git(str(top))))
    beside = notebook_folder.resolve()
    ignored -= {beside, *beside.parents}  # an ignored project says nothing about its single files
    return {path for path in paths if not ignored.isdisjoint((path.parent.resolve() / path.name, *path.parents))}


def is_script(path: str) -> bool:
    """Tell whether a file is a script, by its suffix or, for an executable without one, by its first line."""
    if "." in os.path.basename(path):
        return path.endswith(SCRIPT_SUFFIXES)
    return os.access(path, os.X_OK) and _first_bytes(path).startswith(b"#!")


def is_sql_dump(path: str) -> bool:
    """Tell whether a file starts like a database dump."""
    return path.endswith(".sql") and bool(_SQL_DUMP.search(_first_bytes(path)))


def _first_bytes(path: str) -> bytes:
    try:
        with open(path, "rb") as stream:
            return stream.read(1000)
    except OSError:
        return b""


class ProjectFiles:
    """The files in a project's folders. Paths are strings, because a project may have a million files.

    Attributes:
        code: All modules and scripts.
        data: The other files, except logs, outputs, known secret files, and files that git ignores.
            SQL files that git ignores are included, unless they are dumps.
        ignored_code: The modules, scripts and SQL files that git ignores.
        output_code: The modules and scripts in an output folder.
        gaps: The reason for each further path or pattern that was left out.
    """

    def __init__(self, home: Path, folders: Iterable[Path]) -> None:
        self.code: list[str] = []
        self.data: list[str] = []
        self.ignored_code: set[str] = set()
        self.output_code: set[str] = set()
        self.gaps: dict[str, str] = {}
        self._state_folders = {str(home.resolve() / name) for name in ("runs", "clusters")}
        self._user_home = os.path.realpath(os.path.expanduser("~"))
        self._tops = [str(top) for top in project_folders(home, folders)]
        for top in self._tops:
            self._ignored = _ignored_by_git(top)
            for paths in self._walk(top, ancestors=frozenset(), ignored=False, in_outputs=False).values():
                self.data += paths

    def _walk(self, folder: str, ancestors: frozenset[str], ignored: bool, in_outputs: bool) -> dict[str, list[str]]:
        """Collect the code below a folder, and return its data files by type."""
        real = os.path.realpath(folder)
        if any(
            f"{ancestor}/".startswith(os.path.join(real, "")) for ancestor in ancestors
        ):  # a link that points upwards
            return {}
        data: dict[str, list[str]] = defaultdict(list)
        for entry in self._entries(folder):
            is_ignored = ignored or entry.path in self._ignored
            if entry.is_dir():
                if entry.name in _TOOL_FOLDERS or entry.path in self._state_folders:
                    continue
                is_output = in_outputs or entry.name in _OUTPUT_FOLDERS
                below = self._walk(entry.path, ancestors | {real}, is_ignored, is_output)
                for suffix, paths in below.items():
                    data[suffix] += paths
            elif entry.name.endswith(MODULE_SUFFIXES) or is_script(entry.path):
                self.code.append(entry.path)
                if in_outputs:
                    self.output_code.add(entry.path)
                if is_ignored:
                    self.ignored_code.add(entry.path)
            elif is_ignored and entry.name.endswith(".sql") and not in_outputs and not is_sql_dump(entry.path):
                data[".sql"].append(entry.path)
                self.ignored_code.add(entry.path)
            elif not (is_ignored or in_outputs) and not _SKIPPED_FILE.match(entry.name):
                suffix = os.path.splitext(entry.name)[1]
                data[".[0-9]*" if suffix[1:2].isdigit() else suffix].append(entry.path)
        for suffix, paths in list(data.items()):
            if len(paths) > MAX_DATA_FILES and suffix not in (".sql", ".ipynb"):
                data[suffix] = self._leave_out_bulk(folder, suffix, paths)
        return data

    def _leave_out_bulk(self, folder: str, suffix: str, paths: list[str]) -> list[str]:
        """Return the files to keep. A top folder also has settings, so it loses only its largest subfolders."""
        groups = defaultdict(list)
        if folder in self._tops:
            for path in paths:
                child, separator, _ = path[len(folder) + 1 :].partition(os.sep)
                groups[f"{child}/**/*" if separator else "*"].append(path)
        else:
            groups["**/*"] = paths
        kept: list[str] = []
        for pattern in sorted(groups, key=lambda pattern: (len(groups[pattern]), pattern)):
            if len(kept) + len(groups[pattern]) <= MAX_DATA_FILES:
                kept += groups[pattern]
            else:
                self.gaps[f"{folder}/{pattern}{suffix}"] = "too many files"
        return kept

    def _entries(self, folder: str) -> list[os.DirEntry[str]]:
        """List a folder's regular files and subfolders that belong to the project."""
        try:
            with os.scandir(folder) as listing:
                entries = [entry for entry in listing if not entry.is_symlink() or os.path.exists(entry.path)]
        except OSError as error:
            self.gaps[folder] = str(error.strerror)
            return []
        if folder not in self._tops and any(_marks_foreign_folder(entry) for entry in entries):
            return []
        if folder == self._user_home:  # its hidden files are other programs' settings and credentials
            entries = [entry for entry in entries if not entry.name.startswith(".")]
        if any(_RUN_FOLDER.match(entry.name) for entry in entries):  # a store, whose index every run rewrites
            entries = [entry for entry in entries if entry.name != "index.html"]
        return [entry for entry in entries if entry.is_file() or entry.is_dir()]


def _marks_foreign_folder(entry: os.DirEntry[str]) -> bool:
    if entry.name == "ledger.jsonl":
        return bool(_RUN_FOLDER.match(Path(entry.path).parent.name))
    return entry.name in _FOREIGN_FOLDER_MARKERS


def _ignored_by_git(top: str) -> set[str]:
    """Return the untracked paths that a ``.gitignore`` lists. Personal ignore files differ between clones."""
    options = ["-z", "--others", "--ignored", "--directory", "--exclude-per-directory=.gitignore"]
    try:
        listing = subprocess.run(["git", "-C", top, "ls-files", *options], capture_output=True, timeout=60, check=True)
    except OSError, subprocess.SubprocessError:  # there is no git, or no repository
        return set()
    return {os.path.normpath(os.path.join(top, name)) for name in os.fsdecode(listing.stdout).split("\0") if name}
