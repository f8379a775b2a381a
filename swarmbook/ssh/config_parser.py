"""Parse an OpenSSH client configuration as ``ssh -F FILE`` does.

Written here since paramiko's reader takes no ``Include``, runs what ``Match exec`` says, and cannot say which line a
value is from. Of each setting the first value counts, of ``IdentityFile`` every one (ssh_config(5)).
"""

from __future__ import annotations

import fnmatch
import getpass
import glob
import os
import re
import socket
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.inputs import BadInput, read_input
from swarmbook.base.text import typed
from swarmbook.base.translate import words

#: Settings that say how one gets to a host; all others are of no account here.
_COUNT = frozenset(
    [
        "hostname",
        "user",
        "port",
        "identityfile",
        "identitiesonly",
        "identityagent",
        "certificatefile",
        "proxyjump",
        "proxycommand",
        "canonicalizehostname",
    ]
)
#: Of these two the first that is met counts.
_PROXIES = ("proxyjump", "proxycommand")
_DEEPEST = 16  # OpenSSH's own limit for files that include each other
#: Limits for a configuration together with the files that it includes.
_MAX_BYTES, _MAX_FILES = 1 << 20, 1000
_QUOTED = r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*["]"""
_WORD = re.compile(rf"""#.*|(?P<word>(?:{_QUOTED}|\\['"\\ ]|[^\s'"])+)|(?P<open>['"])""")
_ESCAPED = re.compile(rf"""\\(['"\\ ])|{_QUOTED}""")
_LINE = re.compile(r"\s*(?P<key>[A-Za-z0-9]+)(?:\s*=\s*|\s+|$)(?P<rest>.*)", re.DOTALL)
_CRITERIA = ("host", "originalhost", "user", "localuser")


@dataclass(frozen=True)
class Setting:
    """A value, and where it is written."""

    value: str
    where: str


@dataclass
class Entry:
    """What a configuration says of a host.

    Args:
        name: What it is called there.
        user: Who is to log in, as far as the caller has said so.
        settings: The values that count, by setting.
        by: The line that names it, by more than ``*``; empty where none does.
        names: The line of each host name in the configuration, without patterns; 0 for a name in an included file.
        ignored: The keywords that apply to the host, but that swarmbook does not use.
        sizes: The size of each file that was read.
    """

    name: str
    user: str = ""
    settings: dict[str, list[Setting]] = field(default_factory=dict)
    by: str = ""
    names: dict[str, int] = field(default_factory=dict)
    ignored: list[str] = field(default_factory=list)
    sizes: list[int] = field(default_factory=list)

    def first(self, key: str) -> Setting | None:
        """Return the value that counts."""
        return next(iter(self.settings.get(key, ())), None)


def unclear(what: str, where: str, *, wanted: str = "", seen: str = "", next: str) -> UsageError:
    """Return the error of a configuration that does not say how to get to a host."""
    return UsageError(
        what, where=where, wanted=wanted or None, seen=seen or None, next=next, code=Code.SSH_CONFIG_UNCLEAR
    )


def look_up(file: Path, name: str, user: str = "") -> Entry:
    """Read what a configuration says of a host.

    Args:
        file: The configuration, absolute.
        name: What the host is called.
        user: Who is to log in, where that is said elsewhere; ``Match user`` goes by it.

    Raises:
        UsageError: It cannot be read, or only by running what it says.
    """
    entry = Entry(name, user)
    _read(file, entry, active=True, never=False, depth=0, by="")
    return entry


def _read(file: Path, entry: Entry, *, active: bool, never: bool, depth: int, by: str) -> None:
    """Read a file.

    Args:
        file: The file.
        entry: What is said so far.
        active: Whether its first lines count.
        never: Whether no line of it counts: it is included by one that does not.
        depth: How many files include it.
        by: The line that includes it; empty for the first.
    """
    if depth > _DEEPEST:
        raise unclear(
            "the SSH configuration files include each other in a loop",
            by,
            next="remove one of the Include lines",
        )
    unknown = ""  # why it cannot be known whether the lines count, in a block of which only running something tells
    for number, line in enumerate(_lines(file, entry, by), 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        match, where = _LINE.fullmatch(line), f"{file}, line {number}"
        if match is None:
            raise unclear("the line is not an SSH option", where, next="write it as KEYWORD VALUE, or start it with #")
        key = match["key"].lower()
        if not (active or unknown) and key not in ("host", "match", "include"):
            continue
        given = _split(match["rest"], where)
        if key == "host":
            for name in given:
                if not re.search(r"[*?!]", name):
                    entry.names.setdefault(name, 0 if depth else number)
            active, unknown = _named(entry, given, where) and not never, ""
        elif key == "match":
            said, unknown = _matches(entry, given, where)
            active = said and not never
            unknown = "" if never else unknown
        elif key == "include":
            if unknown:
                raise _only_run(entry, where, unknown)
            for included in (each for pattern in given for each in _included(pattern)):
                _read(included, entry, active=active, never=never or not active, depth=depth + 1, by=where)
        elif key not in _COUNT:
            entry.ignored.append(match["key"])
        elif len(given) == 1 or (given and key in _PROXIES):
            _take(entry, key, given, where, unknown)
        else:
            raise unclear(
                f"{match['key']} requires exactly one value",
                where,
                next="correct that line; put quotes around a value with spaces",
            )


def _take(entry: Entry, key: str, given: list[str], where: str, unknown: str) -> None:
    """Note a setting, if no earlier line has it."""
    several = key in ("identityfile", "certificatefile")
    proxied = key in _PROXIES and any(each in entry.settings for each in _PROXIES)
    if not several and (key in entry.settings or proxied):
        return
    if unknown:
        raise _only_run(entry, where, unknown)
    value = " ".join(given) if key == "proxycommand" else given[0]
    entry.settings.setdefault(key, []).append(Setting(value, where))


def _only_run(entry: Entry, where: str, unknown: str) -> UsageError:
    return unclear(
        f"cannot determine whether this line applies to {entry.name}, because its Match condition is not supported",
        where,
        wanted="a Host block, or a Match block that uses only all, host, originalhost, user or localuser",
        seen=unknown,
        next=f"add the line to a `Host {entry.name}` block above the Match block",
    )


def _named(entry: Entry, patterns: list[str], where: str) -> bool:
    found = _like(entry.name, patterns)
    if found and not entry.by and any(each != "*" and _like(entry.name, [each]) for each in patterns):
        entry.by = where
    return found


def _like(text: str, patterns: list[str]) -> bool:
    """Tell whether a text is like one of the patterns, and like none that begins with an exclamation mark."""

    def like(pattern: str) -> bool:
        if "*" not in pattern and "?" not in pattern:  # compiling a pattern for each of many hosts is slow
            return text == pattern
        return fnmatch.fnmatchcase(text, pattern.replace("[", "[[]"))

    return any(like(each) for each in patterns if each[:1] != "!") and not any(
        like(each[1:]) for each in patterns if each[:1] == "!"
    )


def _matches(entry: Entry, given: list[str], where: str) -> tuple[bool, str]:
    """Tell whether the criteria of ``Match`` hold; if only running something tells, also why."""
    hostname = entry.first("hostname")
    user = entry.first("user")
    facts = {
        "host": hostname.value.replace("%h", entry.name) if hostname else entry.name,
        "originalhost": entry.name,
        "user": entry.user or (user.value if user else getpass.getuser()),
        "localuser": getpass.getuser(),
    }
    unknown, rest = "", list(given)
    while rest:
        word = rest.pop(0)
        negated, criterion = word.startswith("!"), word.lstrip("!").lower()
        if criterion == "all":
            holds = True
        elif criterion in _CRITERIA and rest:
            patterns = rest.pop(0)
            fold = str.lower if "host" in criterion else str  # unlike Host, Match ignores the case of host names
            holds = _like(fold(facts[criterion]), fold(patterns).split(","))
        elif criterion in ("final", "canonical"):
            # Without names that are made canonical there is no second reading, but the one that `final` itself asks
            # for.
            unknown = f"Match {' '.join(given)}"
            continue
        else:
            unknown = f"Match {' '.join(given)}"
            rest[:1] = []
            continue
        if holds is negated:
            return False, ""
    return not unknown, unknown


def _lines(file: Path, entry: Entry, by: str) -> list[str]:
    try:
        text = read_input(file, _MAX_BYTES, errors="surrogateescape")
    except BadInput as error:
        raise unclear(error.problem.what, str(file), next=error.problem.fix) from None
    except OSError as error:
        raise unclear(
            "an SSH configuration file cannot be read",
            f"{file}, included by {by}" if by else str(file),
            seen=words(error),
            next=f"ls -l {typed(file)}; correct {'the Include line' if by else 'ssh_config in the parameters'}",
        ) from None
    entry.sizes.append(len(text))
    if len(entry.sizes) > _MAX_FILES or sum(entry.sizes) > _MAX_BYTES:
        what = f"the SSH configuration and its included files exceed {_MAX_FILES:,} files or {_MAX_BYTES >> 10:,} KiB"
        raise unclear(what, by, next="copy the cluster's hosts to a smaller file")
    return text.split("\n")


def _included(pattern: str) -> Iterator[Path]:
    path = os.path.expanduser(pattern)
    if not os.path.isabs(path):
        path = os.path.join(os.path.expanduser("~/.ssh"), path)
    yield from map(Path, sorted(glob.glob(path)))


def _split(text: str, where: str) -> list[str]:
    """Split the arguments of a line as OpenSSH does: quotes of both kinds, a backslash before a quote, a comment at the end."""

    def unquoted(match: re.Match[str]) -> str:
        return match[1] or re.sub(r"""\\(['"\\])""", r"\1", match[0][1:-1])

    found = []
    for match in _WORD.finditer(text):
        if match["open"]:
            raise unclear("a quoted string is not closed", where, next=f"add the missing {match['open']} to that line")
        if match["word"]:
            found.append(_ESCAPED.sub(unquoted, match["word"]))
    return found


def filled(said: Setting, name: str, host: str, port: int, user: str, *, only: str = "") -> str:
    """Put what they stand for in the place of a value's tokens.

    Args:
        said: The value.
        name: The host's name in the configuration.
        host: Its address.
        port: Its port.
        user: Who logs in.
        only: The tokens that may be there; empty for all that are known.

    Raises:
        UsageError: One is not known.
    """
    node = socket.gethostname()
    known = {
        "%": "%", "h": host, "n": name, "p": str(port), "r": user, "u": getpass.getuser(), "d": str(Path.home()), "i": str(os.getuid()), "l": node,
        "L": node.partition(".")[0],
    }  # fmt: skip

    def one(match: re.Match[str]) -> str:
        token, variable = match["token"], match["variable"]
        if variable is not None and not only and variable in os.environ:
            return os.environ[variable]
        if token is None or token not in known or (only and token not in only):
            raise unclear(
                f"the token {match[0]} is not supported here",
                said.where,
                seen=said.value,
                next="replace the token with its value",
            )
        return known[token]

    pattern = r"%(?P<token>.?)(?P<variable>(?!))?" if only else r"%(?P<token>.?)|\$\{(?P<variable>[^}]*)\}"
    return re.sub(pattern, one, said.value)
