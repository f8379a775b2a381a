"""The operator's server settings, from ``mariadb_settings`` and the option files that it names."""

import re
from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.external_errors import translate_errors
from swarmbook.base.inputs import BadInput, join_truncated, read_input
from swarmbook.params import Params
from swarmbook.params.server_settings import canonical_name, refused_settings
from swarmbook.ssh.commands import Script, sh

_FILE_PREFIX = "file:"
#: The groups that a MariaDB server reads; a group with a series applies only to that series.
_SERVER_GROUPS = re.compile(r"(?:mariadbd|mysqld|mariadb)(?:-(?P<series>\d+\.\d+))?|server|galera|client-server")
#: The part of a line before its comment, which starts at the first # outside quotes.
_BEFORE_COMMENT = re.compile(r"""(?:[^#'"]+|"(?:\\.|[^"])*"?|'(?:\\.|[^'])*'?)*""")
#: Options for which each occurrence adds to the earlier ones.
_CUMULATIVE_OPTIONS = re.compile(
    r"plugin_load_add|replicate_(wild_)?(do|ignore|rewrite)_(db|table)|ignore_db_dirs|optimizer_(switch|trace)"
    r"|performance_schema_instrument"
)
#: In the parameters, ``NAME=`` normally means a flag without a value. For these options, it sets the empty string
#: instead.
_EMPTY_STRING_OPTIONS = ("sql_mode", "old_mode", "init_connect", "ft_stopword_file", "secure_file_priv")
#: MariaDB splits a longer line into two options.
_MAX_LINE_BYTES = 4094
#: All settings become one command-line argument, which Linux limits to 128 KiB.
_MAX_TOTAL_BYTES = 64 << 10
#: The settings can name prefer_innodb, which the image of the stock server lacks.
_LOAD_PLUGINS = sh(
    '--plugin-load-add=auth_ed25519 $([ "${GALERA_CORRECTIONS:-}" = no ] || echo --plugin-load-add=prefer_innodb)'
)
_TURNED_OFF = re.compile(r"""(loose[-_])?(skip|disable)[-_].*|.*=["']?(off|false|0)["']?""", re.IGNORECASE)
_PLUGIN_OPTIONS = ("prefer_innodb", "force_binlog")
#: These settings keep the members of a stock server equal.
_STOCK_SERVER_SETTINGS = {
    # The other members would ignore this map in DDL, and choose other collations. MariaDB 10.11 lacks the variable.
    "character_set_collations": "loose_character_set_collations=",
    # Only the creator's member would grant privileges on a new routine.
    "automatic_sp_privileges": "automatic_sp_privileges=OFF",
}


def custom_settings(params: Params) -> dict[str, str]:
    """Return the option file lines of each setting, by the name that the server uses.

    Raises:
        UsageError: A file cannot be read, or a setting is not allowed.
    """
    by_name: dict[str, list[str]] = {}
    for entry in params.mariadb_settings:
        if entry.startswith(_FILE_PREFIX):
            options = _read_option_file(Path(entry[len(_FILE_PREFIX) :]).expanduser(), params)
        elif refused := refused_settings([entry]):
            raise _settings_error("mariadb_settings", refused)
        else:
            name, _, value = (part.strip() for part in entry.partition("="))
            options = [f"{name}={value}" if value or canonical_name(name) in _EMPTY_STRING_OPTIONS else name]
        for option in options:
            name = option.partition("=")[0]
            key = name if name.lower().startswith("maximum") else canonical_name(name).removeprefix("skip_")
            if _CUMULATIVE_OPTIONS.fullmatch(key):
                by_name.setdefault(key, []).append(option)
            else:  # The last value wins, even if the option's name is spelled differently.
                by_name[key] = [option]
    settings = {key: "\n".join(lines) for key, lines in by_name.items()}
    if sum(len(lines.encode()) for lines in settings.values()) > _MAX_TOTAL_BYTES:
        raise _settings_error(
            "mariadb_settings", [f"the settings are larger than {_MAX_TOTAL_BYTES >> 10} KiB in total"]
        )
    return settings


def prefers_innodb(params: Params) -> bool:
    """Tell whether new tables must use InnoDB, which they need not with ``prefer_innodb: OFF``."""
    return not _TURNED_OFF.fullmatch(custom_settings(params).get("prefer_innodb", ""))


def shared_settings(params: Params) -> dict[str, str]:
    """Return the settings that the members share with temporary servers, in the form of :func:`custom_settings`."""
    custom = custom_settings(params)
    if params.mariadb_corrections:
        return custom
    known = {key: lines for key, lines in custom.items() if key not in _PLUGIN_OPTIONS}
    return _STOCK_SERVER_SETTINGS | known


def temporary_server_script(params: Params, options: Sequence[str], include: str = "") -> Script:
    """Build the script that runs a temporary server with the operator's settings, in the members' image.

    Args:
        options: Command-line options, which override all settings.
        include: An option file that overrides the operator's settings.
    """
    lines = ["[mariadbd]", *shared_settings(params).values(), *([f"!include {include}"] if include else [])]
    return server_script(lines, options)


def server_script(lines: Sequence[str], options: Sequence[str]) -> Script:
    """Build the script that runs a temporary server with these lines as its option file."""
    return sh(
        "printf '%s\\n' @{lines} > /tmp/own.cnf; exec mariadbd --defaults-file=/tmp/own.cnf @!{plugins} @{options}",
        lines=lines,
        plugins=_LOAD_PLUGINS,
        options=options,
    )


def _read_option_file(file: Path, params: Params) -> list[str]:
    """Return the options that the server would read from a file, with their quotes and escapes unchanged."""
    with translate_errors(
        "the file of server settings cannot be read", next="correct mariadb_settings in the parameters"
    ):
        try:
            text = read_input(file, errors="replace")  # the server accepts any bytes in a comment
        except BadInput as error:
            raise _settings_error(str(file), [str(error)]) from None
    options = []
    errors = {}
    group = None
    applies = False
    has_server_group = False
    for number, raw in enumerate(text.split("\n"), 1):
        line = raw.strip()
        if not line or line[0] in "#;":
            continue
        if line[0] == "!":
            errors[number] = "an option file cannot include other files; list each file in mariadb_settings"
        elif line[0] == "[":
            group = line[1:].partition("]")[0].rstrip().lower()
            match = _SERVER_GROUPS.fullmatch(group.lstrip())
            applies = match is not None and (not match["series"] or match["series"] == params.mariadb_version)
            has_server_group |= match is not None
            if "]" not in line or (match and group[0].isspace()):
                errors[number] = "MariaDB does not recognize this group; write it as [NAME], without spaces"
        elif group is None:
            errors[number] = "the option is in no group; add the line [mariadbd] above it"
        elif applies:
            name, equals, value = (part.strip() for part in _BEFORE_COMMENT.findall(line)[0].partition("="))
            if group == "client-server" and name in ("port", "socket"):
                # Ignore the port and socket in [client-server]. The container configures its local connections itself.
                continue
            options.append(f"{name}{equals}{value}")
            if why := _refusal_reason(name, options[-1]):
                errors[number] = why
    if errors:
        raise _settings_error(
            f"{file}, line {min(errors)}", [f"line {number}: {why}" for number, why in errors.items()]
        )
    if group is not None and not has_server_group:
        raise _settings_error(str(file), [f"the server reads no group of this file; the last group is [{group}]"])
    return options


def _refusal_reason(name: str, option: str) -> str:
    if not re.fullmatch(r"[\w.-]+", name, re.ASCII):
        return "not an option; write NAME = VALUE"
    if "\N{REPLACEMENT CHARACTER}" in option:
        return f"{name}: the value is not UTF-8; save the file as UTF-8"
    if len(option.encode()) > _MAX_LINE_BYTES:
        return f"{name}: the line is longer than the {_MAX_LINE_BYTES:,} bytes that MariaDB reads"
    return "".join(refused_settings([option]))


def _settings_error(where: str, refused: list[str]) -> UsageError:
    return UsageError(
        "these server settings are not allowed",
        where=where,
        wanted="settings that are safe in this cluster",
        seen=join_truncated(refused),
        next="correct or remove them, and run the command again; nothing was changed",
        code=Code.SETTINGS_REFUSED,
    )
