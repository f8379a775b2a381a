"""Validate the init scripts that run once on the bootstrap node."""

import bz2
import gzip
import lzma
import re
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from compression import zstd
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.text import format_count

#: The supported extensions, matched case-insensitively: SQL (plain or compressed) and bash scripts.
SCRIPT_EXTENSIONS = (".sql", ".sql.gz", ".sql.xz", ".sql.zst", ".sql.bz2", ".sh")
#: Matches the client's include commands at the start of a statement: ``source NAME`` or ``\\. NAME``.
_SOURCE_COMMAND = re.compile(rb"^\s*(?:source|\\\.)\s+(\S.*?)\s*;?\s*$", re.IGNORECASE)
#: Matches a line after which a new statement begins.
_STATEMENT_END = re.compile(
    rb"(?:^\s*(?:--.*|#.*|/\*.*\*/\s*;?|delimiter\s.*)?|;\s*(?:--.*)?|\$\$|//)\s*$", re.IGNORECASE
)
#: A line longer than this is treated as data, and is not searched for client commands.
_MAX_LINE_BYTES = 4096
_OPENERS: Mapping[str, Callable[[Path], Any]] = {
    ".sql": lambda path: path.open("rb"),
    ".sql.gz": gzip.GzipFile,
    ".sql.bz2": bz2.BZ2File,
    ".sql.xz": lzma.LZMAFile,
    ".sql.zst": zstd.ZstdFile,
}
#: The first bytes of files that the MariaDB client and bash cannot run.
_BINARY_SIGNATURES = {
    (b"\xff\xfe", b"\xfe\xff"): "encoded as UTF-16: save it as UTF-8",
    (
        b"\x1f\x8b",
        b"\xfd7zXZ",
        b"\x28\xb5\x2f\xfd",
        b"BZh",
    ): "contains compressed data: correct its extension, or decompress it",
}
_REJECTION_REASONS = {
    ".zip": "an archive: extract it",
    ".tar": "an archive: extract it",
    ".tgz": "an archive: extract it",
    ".tar.gz": "an archive: extract it",
    ".7z": "an archive: extract it",
    ".gz": "compressed, but not named *.sql.gz: rename it if it contains SQL",
    ".xz": "compressed, but not named *.sql.xz: rename it if it contains SQL",
    ".zst": "compressed, but not named *.sql.zst: rename it if it contains SQL",
    ".bz2": "compressed, but not named *.sql.bz2: rename it if it contains SQL",
    ".sql.lz4": "unsupported compression format: use gz, xz, zst or bz2",
    ".dump": "not used by any script: rename it to .sql, or source it from a script",
}
_DEFAULT_REJECTION_REASON = "not a script, and not used by any script"


@dataclass(frozen=True)
class Scripts:
    """The init scripts to upload to the bootstrap node.

    Args:
        files: The scripts and the files that they read, sorted by name.
        run: The names of the scripts to run, in order.
    """

    files: tuple[Path, ...] = ()
    run: tuple[str, ...] = ()


@dataclass(frozen=True)
class Progress:
    """The progress of the running init script.

    Args:
        read: The number of bytes read so far.
        size: The script's size in bytes.
        statement: The first words of the current statement. Its values never leave the server.
    """

    name: str
    read: int
    size: int
    seconds: int
    statement: str = ""

    def __str__(self) -> str:
        current = f", at {self.statement}" if self.statement else ""
        progress = f"{self.read / 1e6:,.1f} of {self.size / 1e6:,.1f} MB, " if self.read else ""
        return f"runs {self.name}: {progress}{self.seconds} s{current}"


def initial_scripts(folder: str, *, look: bool = True) -> Scripts:
    """Validate the init scripts directory, and return its scripts.

    Args:
        folder: ``mariadb_init_scripts``, which may be empty.
        look: If false, only check that the directory exists.

    Raises:
        UsageError: The directory is missing, or some entries cannot be loaded. The error lists them with reasons.
    """
    if not folder:
        return Scripts()
    directory = Path(folder).expanduser()
    if not directory.is_dir():
        raise UsageError(
            "the init scripts directory does not exist",
            where=str(directory.resolve()),
            wanted=f"a directory that contains {_supported_patterns()}",
            next="correct mariadb_init_scripts in the parameters",
            code=Code.INIT_SCRIPTS_NOT_THERE,
        )
    if not look:
        return Scripts()
    try:
        entries = sorted(directory.iterdir(), key=lambda path: path.name)
        problems, scripts = _classify(entries)
    except OSError as error:
        raise UsageError(
            "the init scripts directory cannot be read",
            where=str(error.filename or directory.resolve()),
            seen=str(error.strerror or error),
            next="make it readable, or correct mariadb_init_scripts in the parameters",
            code=Code.INIT_SCRIPTS_REFUSED,
        ) from None
    if not scripts.run and not problems:
        problems = {".": f"contains no scripts; expected {_supported_patterns()}"}
    if problems:
        raise UsageError(
            f"{format_count(len(problems), 'entry', 'entries')} in the init scripts directory cannot be loaded, "
            "and init scripts run only once; the cluster was not bootstrapped",
            where=str(directory.resolve()),
            wanted=f"{_supported_patterns()}, and the files that these scripts read",
            seen="\n".join(f"{name}: {why}" for name, why in problems.items()),
            next="correct the listed entries, or move them out of the directory",
            code=Code.INIT_SCRIPTS_REFUSED,
        )
    return scripts


def _supported_patterns() -> str:
    return ", ".join(f"*{kind}" for kind in SCRIPT_EXTENSIONS)


def _script_extension(name: str) -> str:
    return next((kind for kind in sorted(SCRIPT_EXTENSIONS, key=len, reverse=True) if name.lower().endswith(kind)), "")


def _classify(entries: Sequence[Path]) -> tuple[dict[str, str], Scripts]:
    """Return the problem with each unusable entry, and the usable scripts with the files that they read."""
    problems = {path.name: why for path in entries if (why := _file_problem(path))}
    files = [path for path in entries if path.name not in problems]
    scripts = [path for path in files if _script_extension(path.name)]
    others = {path.name: path for path in files if not _script_extension(path.name)}
    read: set[str] = set()
    for path in scripts:
        try:
            if why := _content_problem(path):
                problems[path.name] = why
                continue
            for name in _referenced_files(path, others):
                if name in others or name in {each.name for each in scripts}:
                    read.add(name)
                else:
                    problems[path.name] = (
                        f"reads {name}, which is not in the directory; a script cannot read files outside it"
                    )
        except (OSError, EOFError, lzma.LZMAError, zlib.error, zstd.ZstdError) as error:
            if isinstance(error, OSError) and error.filename:
                raise
            problems[path.name] = f"cannot be decompressed: {error}"
    problems |= {name: _rejection_reason(name) for name in others if name not in read}
    accepted = tuple(path for path in files if path.name not in problems)
    return problems, Scripts(
        accepted, tuple(path.name for path in accepted if path in scripts and path.name not in read)
    )


def _content_problem(path: Path) -> str:
    kind = _script_extension(path.name)
    with _OPENERS.get(kind, _OPENERS[".sql"])(path) as content:
        # The xz, bzip2 and zstd readers would report an empty file as truncated.
        start = content.read(8) if path.stat().st_size else b""
    # An empty compressed file is the usual result of a failed `mariadb-dump | gzip`.
    if not start and kind not in (".sql", ".sh"):
        return "empty: create the compressed file again"
    return next((why for signatures, why in _BINARY_SIGNATURES.items() if start.startswith(signatures)), "")


def _file_problem(path: Path) -> str:
    if path.is_dir():
        return "a directory: scripts in subdirectories are not run"
    if path.is_symlink() and not path.exists():
        return "a broken symbolic link"
    if not path.is_file():
        return "not a regular file"
    if not path.name.isprintable() or "\\" in path.name:
        return "the name contains a backslash or unprintable characters"
    return ""


def _rejection_reason(name: str) -> str:
    endings = sorted(_REJECTION_REASONS, key=len, reverse=True)
    return next(
        (_REJECTION_REASONS[ending] for ending in endings if name.lower().endswith(ending)), _DEFAULT_REJECTION_REASON
    )


def _referenced_files(path: Path, others: Iterable[str]) -> Iterator[str]:
    """Yield the files that an SQL script sources, or whose names appear in a bash script."""
    kind = _script_extension(path.name)
    if kind == ".sh":
        text = path.read_bytes()
        yield from (name for name in others if name.encode() in text)
        return
    with _OPENERS[kind](path) as lines:
        at_statement_start = True
        while line := lines.readline(_MAX_LINE_BYTES):
            complete_line = line.endswith(b"\n") or len(line) < _MAX_LINE_BYTES
            if at_statement_start and complete_line and (match := _SOURCE_COMMAND.match(line)):
                name = match[1].decode(errors="replace").strip("'\"")
                yield name.removeprefix("./")
                continue
            if line.strip():
                at_statement_start = complete_line and bool(_STATEMENT_END.search(line))
