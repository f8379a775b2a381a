"""Convert exceptions from libraries and the system to a ``SwarmbookError``.

An adapter wraps its library calls in :func:`translate_errors`, and supplies the context. Other exceptions, mostly from local
files, are converted at the end of a step, in parallel calls to hosts, and in the command line. A user therefore never
sees a library's message without context. Any remaining exception is a bug in swarmbook.
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import traceback
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from types import FrameType

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, HostUnreachable, ProviderError, SwarmbookError, WorldError
from swarmbook.base.secrets import mask

_MAX_MESSAGE_LENGTH = 1500
_DISK_FULL = (errno.ENOSPC, errno.EDQUOT)
_TOO_MANY_FILES = (errno.EMFILE, errno.ENFILE)


@dataclass(frozen=True)
class LibraryGroup:
    """A group of libraries whose exceptions are converted to the same ``error`` class and ``code``.

    The group also supplies a default message and next step.
    """

    packages: frozenset[str]
    error: type[SwarmbookError]
    code: Code
    what: str
    next: str


def _library_group(packages: str, error: type[SwarmbookError], code: Code, what: str, next: str) -> LibraryGroup:
    return LibraryGroup(packages=frozenset(packages.split()), error=error, code=code, what=what, next=next)


#: An exception is matched by the package of its class, or else by the package of the code that raised it.
LIBRARY_GROUPS = (
    _library_group(
        "docker",
        error=EngineUnavailable,
        code=Code.ENGINE_UNAVAILABLE,
        what="a request to a Docker Engine failed",
        next="docker info",
    ),
    _library_group(
        "paramiko fabric invoke nacl bcrypt",
        error=HostUnreachable,
        code=Code.CONNECTION_BROKE,
        what="an SSH connection failed",
        next="swarmbook status PARAMS",
    ),
    _library_group(
        "pymysql",
        error=WorldError,
        code=Code.DATABASE_FAILED,
        what="a request to a database member failed",
        next="swarmbook status PARAMS",
    ),
    _library_group(
        "SoftLayer xmlrpc",
        error=ProviderError,
        code=Code.PROVIDER_FAILED,
        what="the SoftLayer client failed",
        next="slcli account summary",
    ),
    _library_group(
        "libcloud",
        error=ProviderError,
        code=Code.PROVIDER_FAILED,
        what="the EC2 client (libcloud) failed",
        next="aws sts get-caller-identity",
    ),
    _library_group(
        "requests urllib3 http urllib ssl socket",
        error=WorldError,
        code=Code.NO_ANSWER,
        what="a service did not respond",
        next="run it again; swarmbook status PARAMS",
    ),
    _library_group(
        "yaml json tomllib configparser csv xml tarfile zipfile gzip zlib lzma bz2 binascii cryptography pydantic "
        "pydantic_core pyexpat jsonschema compression",
        error=WorldError,
        code=Code.NOT_UNDERSTOOD,
        what="a file or response has an invalid format",
        next="restore the file, or check the program that wrote it",
    ),
    _library_group(
        "nbformat nbclient papermill jupyter_client zmq",
        error=WorldError,
        code=Code.NOTEBOOK_FAILED,
        what="a notebook or its kernel failed",
        next="for a traceback, run: swarmbook --debug run PARAMS",
    ),
    _library_group(
        "subprocess",
        error=WorldError,
        code=Code.PROGRAM_FAILED,
        what="a program on this computer failed",
        next="run the program manually and check its output",
    ),
    _library_group(
        "filelock",
        error=WorldError,
        code=Code.FILE_FAILED,
        what="a local file cannot be locked",
        next="wait for the process that holds the lock, then run again",
    ),
)


def _packages_of(error: BaseException) -> Iterator[str]:
    """Yield the top-level packages of an exception's classes, and then the package of the code that raised it."""
    for cls in type(error).__mro__:
        if cls.__module__ != "builtins":
            yield cls.__module__.partition(".")[0]
    frames = _traceback_frames(error)
    if frames:
        yield str(frames[-1][0].f_globals.get("__name__", "")).partition(".")[0]


def _traceback_frames(error: BaseException) -> list[tuple[FrameType, int]]:
    # Limit the walk: the traceback of an exception that two threads raised at once can contain a cycle.
    return list(itertools.islice(traceback.walk_tb(error.__traceback__), 2000))


def _library_group_of(error: BaseException) -> LibraryGroup | None:
    if isinstance(error, OSError) and error.errno in (*_DISK_FULL, *_TOO_MANY_FILES):
        return None  # this computer ran out of a resource, which is not the library's fault
    for package in _packages_of(error):
        for kind in LIBRARY_GROUPS:
            if package in kind.packages:
                # A missing or unreadable file must not be reported as a format error.
                plain_file = kind.code is Code.NOT_UNDERSTOOD and type(error).__module__ == "builtins"
                return None if plain_file and isinstance(error, OSError) else kind
    return None


def is_external(error: BaseException) -> bool:
    """Tell whether an exception comes from a library, a codec or the system, rather than from swarmbook or its bugs."""
    if isinstance(error, SwarmbookError) or not isinstance(error, Exception):
        return False
    return isinstance(error, (OSError, EOFError, UnicodeError)) or _library_group_of(error) is not None


def describe_error(error: BaseException) -> str:
    """Describe an exception, without secrets and without quoting any input that failed to parse."""
    name = type(error).__name__
    if isinstance(error, UnicodeError):  # omit the undecodable text, which may be a secret
        reason = getattr(error, "reason", "") or name
        at = getattr(error, "start", None)
        return f"{reason} at position {at}, {getattr(error, 'encoding', 'codec')}" if at is not None else str(reason)
    if (mark := getattr(error, "problem_mark", None)) is not None:
        return f"line {mark.line + 1}: {name}"
    if type(error).__module__.partition(".")[0] in ("pydantic", "pydantic_core"):
        return f"{name}: {getattr(error, 'title', '')}"
    if isinstance(error, OSError) and error.errno in _DISK_FULL:
        # Use the errno name instead of the system's message. The error catalogue would match the message, and report
        # this computer's full disk as a node's full disk.
        return errno.errorcode[error.errno]
    if isinstance(error, OSError) and error.strerror:
        return mask(str(error.strerror))[:_MAX_MESSAGE_LENGTH]
    text = str(error).strip()
    # Include the class name, because a message such as a bare exit code or `Channel closed.` is unclear without it.
    return mask(f"{name}: {text}" if text else name)[:_MAX_MESSAGE_LENGTH]


def to_swarmbook_error(
    error: Exception, what: str = "", *, where: str = "", wanted: str = "", next: str = ""
) -> SwarmbookError:
    """Convert any exception to a ``SwarmbookError``.

    Args:
        error: The exception. A ``SwarmbookError`` is returned unchanged.
        what: The message; the default depends on the kind of exception.
        where: The affected host, file or object; by default the file that the exception names.
        next: The next step; the default depends on the kind of exception.
    """
    if isinstance(error, SwarmbookError):
        return error
    kind = _library_group_of(error)
    if kind is not None:
        cls = kind.error
        code = kind.code
        default_what = kind.what
        default_next = kind.next
    elif isinstance(error, OSError):
        cls = WorldError
        (code, default_what, default_next) = _describe_os_error(error)
    elif isinstance(error, UnicodeError):
        cls = WorldError
        code = Code.NOT_TEXT
        default_what = "the text is not valid UTF-8"
        default_next = "save it as UTF-8"
    elif isinstance(error, EOFError):
        cls = WorldError
        code = Code.CONNECTION_BROKE
        default_what = "a file or connection ended unexpectedly"
        default_next = "run it again"
    else:
        return internal_error(error)
    file = error.filename if isinstance(error, OSError) else None
    return cls(
        what or default_what,
        where=where or (str(file) if file is not None else _raised_in(error)),
        wanted=wanted or None,
        seen=describe_error(error) + (f": {file}" if where and file is not None else ""),
        next=next or default_next,
        code=code,
    )


def _describe_os_error(error: OSError) -> tuple[Code, str, str]:
    place = f"'{error.filename}'" if isinstance(error.filename, (str, Path)) else "."
    if error.errno in _DISK_FULL:
        return Code.NO_ROOM_HERE, "a file cannot be written: the local disk is full or over quota", f"df -h {place}"
    if error.errno in _TOO_MANY_FILES:
        return Code.TOO_MANY_FILES, "this process has too many open files", "ulimit -n 4096, and run it again"
    if error.errno in (errno.ENOMEM, errno.EAGAIN):
        return Code.NO_ROOM_HERE, "this computer has too little memory, or too many processes", "free -m; ulimit -u"
    if isinstance(error, ConnectionError) or error.errno in (errno.EHOSTUNREACH, errno.ENETUNREACH, errno.ETIMEDOUT):
        return Code.NO_ANSWER, "a connection from this computer failed", "run it again; swarmbook status PARAMS"
    if isinstance(error, TimeoutError):
        return Code.NO_ANSWER, "a request timed out", "run it again; swarmbook status PARAMS"
    return Code.FILE_FAILED, "a local file or directory cannot be accessed", f"ls -ld {place}"


def _raised_in(error: BaseException) -> str:
    """Return the module and line of the last swarmbook frame in the traceback."""
    own = [
        (frame, line)
        for frame, line in _traceback_frames(error)
        if str(frame.f_globals.get("__name__", "")).startswith("swarmbook.")
    ]
    if not own:
        return "this computer"
    frame, line = own[-1]
    return f"{frame.f_globals['__name__']}, line {line}"


def internal_error(error: Exception) -> SwarmbookError:
    """Build the error for a bug in swarmbook, or for a local file that shadows a standard library module."""
    from swarmbook.base.shadows import shadowing_files

    if shadowing := shadowing_files():
        return WorldError(
            "a local file shadows a Python standard library module",
            where=", ".join(shadowing),
            wanted="the standard library module of that name",
            seen=describe_error(error),
            next="rename the file, or remove its directory from PYTHONPATH: env -u PYTHONPATH swarmbook ...",
            code=Code.MODULE_SHADOWED,
        )
    return SwarmbookError(
        "internal error: this is a bug in swarmbook",
        where=_raised_in(error),
        seen=describe_error(error),
        next="repeat the command with SWARMBOOK_DEBUG=1 set, and include the traceback in a bug report",
        code=Code.OWN_FAULT,
    )


@contextlib.contextmanager
def translate_errors(what: str = "", *, where: str = "", wanted: str = "", next: str = "") -> Iterator[None]:
    """Wrap exceptions from libraries, codecs and the operating system in a `SwarmbookError`.

    Exceptions caused by bugs in swarmbook propagate unchanged. The arguments are those of :func:`to_swarmbook_error`.
    """
    try:
        yield
    except Exception as error:
        if not is_external(error):
            raise
        raise to_swarmbook_error(error, what, where=where, wanted=wanted, next=next) from error
