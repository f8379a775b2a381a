"""Read digests of the definitions that a file in the datadir holds."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from swarmbook.agent.client import Client, ServerError
from swarmbook.agent.drift import Digest
from swarmbook.agent.schema_files import DATABASE_FILE, EVENTS_FILE, ROUTINES_FILE, SchemaFiles
from swarmbook.agent.system_databases import SERVER_DATABASES, sql_list

#: The digests must not depend on mariadb_settings. A locked table is read again in the next round.
_SESSION_SETTINGS = (
    "SET NAMES utf8mb4, sql_mode = '', sql_quote_show_create = 1, time_zone = '+00:00', lock_wait_timeout = 0, "
    "max_statement_time = 0, sql_select_limit = 18446744073709551615, autocommit = 1;"
)
#: Timestamps, and an event's status and originator, differ between healthy members.
_PROGRAM_QUERIES = {
    ROUTINES_FILE: "SELECT CONCAT(LOWER(type), ' ', db, '.', name), sql_data_access, is_deterministic, security_type, "  # noqa: S608
    "MD5(param_list), MD5(returns), MD5(body), definer, sql_mode, comment, db_collation FROM mysql.proc "
    f"WHERE db NOT IN {sql_list(SERVER_DATABASES)};",
    EVENTS_FILE: "SELECT CONCAT('event ', db, '.', name), MD5(body), definer, execute_at, interval_value, "
    "interval_field, starts, ends, on_completion, sql_mode, time_zone FROM mysql.event WHERE db <> 'mysql';",
}
#: SHOW CREATE VIEW depends on the view's tables, so a view is read from these lines of its file.
#: ``suid`` is 0 for SQL SECURITY INVOKER. DEFINER is 1 or 2, depending on whether the statement has named it.
_VIEW_FIELDS = re.compile(rb"^(?:(?:query|algorithm|definer_\w+|with_check_option|connection_cl_name)=.*|suid=0)", re.M)
_VIEW_HEADER = b"TYPE=VIEW\n"
_REFERENCED_TABLE = re.compile(r" REFERENCES (?:`(?:[^`]|``)+`\.)?`((?:[^`]|``)+)`")
_CASCADE = re.compile(r"`\)( ON DELETE [A-Z ]+)? ON (DELETE|UPDATE) (CASCADE|SET NULL)")
_VERSIONING = re.compile(r"\\n\) ENGINE=.* WITH SYSTEM VERSIONING($|\\n)")
_TRANSACTION_IDS = re.compile(r"` bigint\(\d+\) unsigned GENERATED ALWAYS AS ROW START")
_AUTO_PARTITIONS = re.compile(r"\\n PARTITION BY SYSTEM_TIME [^\\]* AUTO($|\\n)")
_ERROR = re.compile(r"ERROR (\d+)")
#: An unknown database, table or trigger.
_MISSING_ERRORS = ("1049", "1146", "1360")
#: A member that is not ready, a lock, or an interruption by a schema change.
_TEMPORARY_ERRORS = ("1047", "1205", "1213", "1317")
#: The client stops reading statements while its output is not read, so one batch must fit into a pipe.
_BATCH_SIZE = 40
_BATCH_TIMEOUT_S = 30.0


@dataclass(frozen=True)
class FileContents:
    """The digests in one file, by a name such as ``table app.orders``.

    Args:
        table: The name of the file's table, if it has one.
        parents: The tables that its foreign keys reference. Renaming them changes the definition but not the file.
        history_can_differ: See :func:`can_history_differ`.
    """

    digests: Mapping[str, Digest] = field(default_factory=dict)
    table: str = ""
    parents: frozenset[str] = frozenset()
    history_can_differ: bool = False


def digest_of(*parts: object) -> str:
    """Return a short hash of some values."""
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:16]


def table_digest(definition: str, *, has_tablespace: bool) -> Digest:
    """Return the digest of the output of SHOW CREATE TABLE, in which the client has escaped the line ends."""
    # After CREATE TABLE ... SELECT, only the other members may print the implicit default of a nullable column.
    compared = re.sub(r" AUTO_INCREMENT=\d+| DEFAULT NULL", "", definition)
    lines = [line.rstrip(",") for line in compared.split("\\n")]
    without_indexes = [line for line in lines if not line.startswith("  KEY ")]
    return Digest(digest_of(lines, has_tablespace), digest_of(without_indexes, has_tablespace))


def can_history_differ(definition: str) -> bool:
    """Tell whether each member gives a versioned table its own times in a cascade, transaction IDs or partitions."""
    causes = (_CASCADE, _TRANSACTION_IDS, _AUTO_PARTITIONS)
    return bool(_VERSIONING.search(definition)) and any(cause.search(definition) for cause in causes)


def _single_digest(name: str, *parts: object) -> dict[str, Digest]:
    digest = digest_of(*parts)
    return {name: Digest(digest, digest)}


def _hex_literal(text: str) -> str:
    return f"X'{text.encode(errors='replace').hex()}'"


def _quote(name: str) -> str:
    return "`" + name.replace("`", "``") + "`"


class DefinitionReader:
    """Reads the definitions in the files that ``files`` has found."""

    def __init__(self, server: Client, datadir: Path, files: SchemaFiles) -> None:
        self._server = server
        self._datadir = datadir
        self._files = files
        self._decoded_names: dict[str, str] = {}

    def read(self, paths: Collection[str]) -> Iterator[tuple[str, FileContents]]:
        """Yield each path with its contents. A path that cannot be read now is left out."""
        queries = {}
        self._decoded_names.clear()
        for path in sorted(paths):
            if self._files.stamp_of(path) is None:
                yield path, FileContents()
            elif view := self._read_view(path):
                yield path, FileContents(_single_digest(self.object_name(path, kind="view"), view))
            else:
                queries[path] = _PROGRAM_QUERIES.get(path) or self._show_create(path)
        remaining = list(queries)
        for start in range(0, len(remaining), _BATCH_SIZE):
            batch = remaining[start : start + _BATCH_SIZE]
            for path, rows in zip(batch, self._query_each([queries[path] for path in batch])):
                if (contents := self._parse(path, rows)) is not None:
                    yield path, contents

    def object_name(self, path: str, kind: str = "") -> str:
        """Return the name of a file's object, such as ``table app.orders``. Empty for routines and events."""
        if path in _PROGRAM_QUERIES:
            return ""
        file_kind, names = self._identify(path)
        return f"{kind or file_kind} {'.'.join(names)}"

    def _identify(self, path: str) -> tuple[str, list[str]]:
        folder, _, file = path.partition("/")
        if file == DATABASE_FILE:
            return "database", [self._decode(folder)]
        stem, _, suffix = file.rpartition(".")
        return "table" if suffix == "frm" else "trigger", [self._decode(folder), self._decode(stem)]

    def _decode(self, file_name: str) -> str:
        if "@" in file_name and file_name not in self._decoded_names:
            query = f"SELECT HEX(CONVERT(CONVERT({_hex_literal(file_name)} USING filename) USING utf8mb4));"
            try:
                self._decoded_names[file_name] = bytes.fromhex(self._server.query(query)[0][0]).decode()
            except (ValueError, IndexError):
                raise ServerError(f"the file name {file_name} cannot be decoded") from None
        return self._decoded_names.get(file_name, file_name)

    def _read_view(self, path: str) -> list[bytes]:
        if not path.endswith(".frm"):
            return []
        try:
            with (self._datadir / path).open("rb") as file:
                return _VIEW_FIELDS.findall(file.read()) if file.read(len(_VIEW_HEADER)) == _VIEW_HEADER else []
        except FileNotFoundError:
            return []

    def _show_create(self, path: str) -> str:
        kind, names = self._identify(path)
        # In hexadecimal, no name can end the client's line or statement.
        statement = f"SHOW CREATE {kind} {'.'.join(map(_quote, names))}"
        return f"EXECUTE IMMEDIATE _utf8mb4 {_hex_literal(statement)};"

    def _query_each(self, queries: Sequence[str]) -> list[list[list[str]]]:
        separated = [f"SELECT 'next'; {query}" for query in queries]
        results: list[list[list[str]]] = []
        for row in self._server.query(_SESSION_SETTINGS, *separated, timeout_s=_BATCH_TIMEOUT_S):
            if row == ["next"]:
                results.append([])
            elif results:
                results[-1].append(row)
        if len(results) != len(queries):
            raise ServerError("the definitions could not be read")
        return results

    def _parse(self, path: str, rows: Sequence[list[str]]) -> FileContents | None:
        error = next((match[1] for row in rows if len(row) == 1 and (match := _ERROR.match(row[0]))), "")
        if error in _TEMPORARY_ERRORS or (error and path in _PROGRAM_QUERIES):
            return None
        if path in _PROGRAM_QUERIES:
            digests: dict[str, Digest] = {}
            for name, *values in rows:
                digests |= _single_digest(name, values)
            return FileContents(digests)
        if error in _MISSING_ERRORS:
            return FileContents()
        name = self.object_name(path)
        kind, names = self._identify(path)
        if error or not rows:
            return FileContents(_single_digest(name, error))
        if kind != "table":
            # The seventh column of a trigger is the time of its creation. Its quotes depend on the client's session.
            return FileContents(_single_digest(name, [re.sub('[`"]', "", value) for value in rows[0][:6]]))
        stamp = self._files.stamp_of(path)
        definition = rows[0][1]
        return FileContents(
            {name: table_digest(definition, has_tablespace=stamp is not None and stamp.has_tablespace)},
            table=names[1],
            parents=frozenset(parent.replace("``", "`") for parent in _REFERENCED_TABLE.findall(definition)),
            history_can_differ=can_history_differ(definition),
        )
