"""Parse an OpenSSH client configuration as ``ssh -F FILE`` does.

paramiko's parser is not used because it lacks ``Include``, runs the commands in ``Match exec``, and does not report
line numbers. The first value of each setting applies, except that ``IdentityFile`` accumulates (ssh_config(5)).
"""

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
from swarmbook.base.external_errors import describe_error
from swarmbook.base.inputs import BadInput, read_input
from swarmbook.base.text import shell_quoted

#: The settings that determine how to reach a host. All others are ignored.
_SUPPORTED_KEYWORDS = frozenset(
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
#: ProxyJump and ProxyCommand exclude each other: whichever appears first in the configuration applies.
_PROXY_KEYWORDS = ("proxyjump", "proxycommand")
_MAX_INCLUDE_DEPTH = 16  # OpenSSH's own limit for nested includes
#: Limits on a configuration and all files that it includes: the total bytes, and the number of files.
_MAX_BYTES = 1 << 20
_MAX_FILES = 1000
_QUOTED = r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*["]"""
_WORD = re.compile(rf"""#.*|(?P<word>(?:{_QUOTED}|\\['"\\ ]|[^\s'"])+)|(?P<open>['"])""")
_ESCAPED = re.compile(rf"""\\(['"\\ ])|{_QUOTED}""")
_LINE = re.compile(r"\s*(?P<key>[A-Za-z0-9]+)(?:\s*=\s*|\s+|$)(?P<rest>.*)", re.DOTALL)
_MATCH_CRITERIA = ("host", "originalhost", "user", "localuser")


@dataclass(frozen=True)
class Setting:
    """A value, and the file and line that set it."""

    value: str
    where: str


@dataclass
class HostConfig:
    """The settings that a configuration gives one host.

    Args:
        name: The host's alias.
        user: The login user, if the caller specified one.
        settings: The effective values, by keyword.
        matched_by: The first ``Host`` line that matches with a pattern other than ``*``; empty if none does.
        host_lines: The line number of each literal host name in the configuration. It is 0 for a name in an included
            file.
        ignored_keywords: The keywords that apply to the host, but that swarmbook does not use.
    """

    name: str
    user: str = ""
    settings: dict[str, list[Setting]] = field(default_factory=dict)
    matched_by: str = ""
    host_lines: dict[str, int] = field(default_factory=dict)
    ignored_keywords: list[str] = field(default_factory=list)
    file_sizes: list[int] = field(default_factory=list)

    def first(self, key: str) -> Setting | None:
        """Return a keyword's effective value."""
        return next(iter(self.settings.get(key, ())), None)


def config_error(what: str, where: str, *, wanted: str = "", seen: str = "", next: str) -> UsageError:
    """Build the error for a configuration that does not determine how to reach a host."""
    return UsageError(
        what, where=where, wanted=wanted or None, seen=seen or None, next=next, code=Code.SSH_CONFIG_UNCLEAR
    )


def read_host_config(file: Path, name: str, user: str = "") -> HostConfig:
    """Read a host's settings from the configuration at the absolute path ``file``.

    ``user`` is the login user if it is specified elsewhere; ``Match user`` compares against it.

    Raises:
        UsageError: The configuration cannot be read, or evaluating it would require running a command.
    """
    entry = HostConfig(name, user)
    _read_config_file(file, entry, active=True, never=False, depth=0, by="")
    return entry


def _read_config_file(file: Path, entry: HostConfig, *, active: bool, never: bool, depth: int, by: str) -> None:
    """Add one file's settings to ``entry``.

    Args:
        active: Whether the lines before the first Host or Match block apply.
        never: Whether the file is included from an inactive block, so that none of its lines apply.
        by: The ``Include`` line; empty for the main file.
    """
    if depth > _MAX_INCLUDE_DEPTH:
        raise config_error(
            "the SSH configuration files include each other in a loop",
            by,
            next="remove one of the Include lines",
        )
    unknown = ""  # the current Match condition, if it cannot be evaluated
    for number, line in enumerate(_read_lines(file, entry, by), 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        match = _LINE.fullmatch(line)
        where = f"{file}, line {number}"
        if match is None:
            raise config_error(
                "the line is not an SSH option", where, next="write it as KEYWORD VALUE, or start it with #"
            )
        key = match["key"].lower()
        if not (active or unknown) and key not in ("host", "match", "include"):
            continue
        arguments = _split_arguments(match["rest"], where)
        if key == "host":
            for name in arguments:
                if not re.search(r"[*?!]", name):
                    entry.host_lines.setdefault(name, 0 if depth else number)
            active = _host_line_matches(entry, arguments, where) and not never
            unknown = ""
        elif key == "match":
            matched, unknown = _evaluate_match(entry, arguments, where)
            active = matched and not never
            unknown = "" if never else unknown
        elif key == "include":
            if unknown:
                raise _unsupported_match(entry, where, unknown)
            for pattern in arguments:
                for included in _included_files(pattern):
                    _read_config_file(
                        included, entry, active=active, never=never or not active, depth=depth + 1, by=where
                    )
        elif key not in _SUPPORTED_KEYWORDS:
            entry.ignored_keywords.append(match["key"])
        elif len(arguments) == 1 or (arguments and key in _PROXY_KEYWORDS):
            _store_setting(entry, key=key, arguments=arguments, where=where, unknown=unknown)
        else:
            raise config_error(
                f"{match['key']} requires exactly one value",
                where,
                next="correct that line; put quotes around a value with spaces",
            )


def _store_setting(entry: HostConfig, key: str, arguments: list[str], where: str, unknown: str) -> None:
    """Store a setting, unless an earlier line has set it."""
    several = key in ("identityfile", "certificatefile")
    proxied = key in _PROXY_KEYWORDS and any(keyword in entry.settings for keyword in _PROXY_KEYWORDS)
    if not several and (key in entry.settings or proxied):
        return
    if unknown:
        raise _unsupported_match(entry, where, unknown)
    value = " ".join(arguments) if key == "proxycommand" else arguments[0]
    entry.settings.setdefault(key, []).append(Setting(value, where))


def _unsupported_match(entry: HostConfig, where: str, unknown: str) -> UsageError:
    return config_error(
        f"cannot determine whether this line applies to {entry.name}, because its Match condition is not supported",
        where,
        wanted="a Host block, or a Match block that uses only all, host, originalhost, user or localuser",
        seen=unknown,
        next=f"add the line to a `Host {entry.name}` block above the Match block",
    )


def _host_line_matches(entry: HostConfig, patterns: list[str], where: str) -> bool:
    matched = _matches_patterns(entry.name, patterns)
    if (
        matched
        and not entry.matched_by
        and any(pattern != "*" and _matches_patterns(entry.name, [pattern]) for pattern in patterns)
    ):
        entry.matched_by = where
    return matched


def _matches_patterns(text: str, patterns: list[str]) -> bool:
    """Tell whether a text matches one of the patterns and none of the negated ones."""

    def matches(pattern: str) -> bool:
        # Compare a literal name directly, because compiling a pattern for each of many hosts is slow.
        if "*" not in pattern and "?" not in pattern:
            return text == pattern
        return fnmatch.fnmatchcase(text, pattern.replace("[", "[[]"))

    return any(matches(pattern) for pattern in patterns if pattern[:1] != "!") and not any(
        matches(pattern[1:]) for pattern in patterns if pattern[:1] == "!"
    )


def _evaluate_match(entry: HostConfig, arguments: list[str], where: str) -> tuple[bool, str]:
    """Return whether a ``Match`` line applies and, if it cannot be evaluated, the condition's text."""
    hostname = entry.first("hostname")
    user = entry.first("user")
    facts = {
        "host": hostname.value.replace("%h", entry.name) if hostname else entry.name,
        "originalhost": entry.name,
        "user": entry.user or (user.value if user else getpass.getuser()),
        "localuser": getpass.getuser(),
    }
    unknown = ""
    rest = list(arguments)
    while rest:
        word = rest.pop(0)
        negated = word.startswith("!")
        criterion = word.lstrip("!").lower()
        if criterion == "all":
            holds = True
        elif criterion in _MATCH_CRITERIA and rest:
            patterns = rest.pop(0)
            fold = str.lower if "host" in criterion else str  # unlike Host, Match ignores the case of host names
            holds = _matches_patterns(fold(facts[criterion]), fold(patterns).split(","))
        elif criterion in ("final", "canonical"):
            # These conditions are unsupported: they need a second pass over the file, and this parser makes only one.
            unknown = f"Match {' '.join(arguments)}"
            continue
        else:
            unknown = f"Match {' '.join(arguments)}"
            rest[:1] = []
            continue
        if holds is negated:
            return False, ""
    return not unknown, unknown


def _read_lines(file: Path, entry: HostConfig, by: str) -> list[str]:
    try:
        text = read_input(file, _MAX_BYTES, errors="surrogateescape")
    except BadInput as error:
        raise config_error(error.problem.what, str(file), next=error.problem.fix) from None
    except OSError as error:
        raise config_error(
            "an SSH configuration file cannot be read",
            f"{file}, included by {by}" if by else str(file),
            seen=describe_error(error),
            next=f"ls -l {shell_quoted(file)}; correct {'the Include line' if by else 'ssh_config in the parameters'}",
        ) from None
    entry.file_sizes.append(len(text))
    if len(entry.file_sizes) > _MAX_FILES or sum(entry.file_sizes) > _MAX_BYTES:
        what = f"the SSH configuration and its included files exceed {_MAX_FILES:,} files or {_MAX_BYTES >> 10:,} KiB"
        raise config_error(what, by, next="copy the cluster's hosts to a smaller file")
    return text.split("\n")


def _included_files(pattern: str) -> Iterator[Path]:
    path = os.path.expanduser(pattern)
    if not os.path.isabs(path):
        path = os.path.join(os.path.expanduser("~/.ssh"), path)
    yield from map(Path, sorted(glob.glob(path)))


def _split_arguments(text: str, where: str) -> list[str]:
    """Split a line's arguments as OpenSSH does, with both kinds of quotes, escapes and a trailing comment."""

    def unquoted(match: re.Match[str]) -> str:
        return match[1] or re.sub(r"""\\(['"\\])""", r"\1", match[0][1:-1])

    arguments = []
    for match in _WORD.finditer(text):
        if match["open"]:
            raise config_error(
                "a quoted string is not closed", where, next=f"add the missing {match['open']} to that line"
            )
        if match["word"]:
            arguments.append(_ESCAPED.sub(unquoted, match["word"]))
    return arguments


def expand_tokens(setting: Setting, name: str, host: str, port: int, user: str, *, only: str = "") -> str:
    """Expand the ``%`` tokens and environment variables in a setting's value.

    Args:
        name: The host's alias in the configuration.
        host: The host's address.
        only: The allowed tokens; empty to allow all known tokens and environment variables.

    Raises:
        UsageError: A token is unknown or not allowed.
    """
    node = socket.gethostname()
    known = {
        "%": "%",
        "h": host,
        "n": name,
        "p": str(port),
        "r": user,
        "u": getpass.getuser(),
        "d": str(Path.home()),
        "i": str(os.getuid()),
        "l": node,
        "L": node.partition(".")[0],
    }

    def expand(match: re.Match[str]) -> str:
        token = match["token"]
        variable = match["variable"]
        if variable is not None and not only and variable in os.environ:
            return os.environ[variable]
        if token is None or token not in known or (only and token not in only):
            raise config_error(
                f"the token {match[0]} is not supported here",
                setting.where,
                seen=setting.value,
                next="replace the token with its value",
            )
        return known[token]

    pattern = r"%(?P<token>.?)(?P<variable>(?!))?" if only else r"%(?P<token>.?)|\$\{(?P<variable>[^}]*)\}"
    return re.sub(pattern, expand, setting.value)
