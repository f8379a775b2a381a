"""Phase 07: convert MyISAM, Aria, MEMORY and CSV tables to InnoDB."""

from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.galera.members import (
    client_command,
    find_container,
    query_probe,
    service_name,
)
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.galera.tables import CONVERTED_SUFFIX, CONVERTING, ORIGINAL_SUFFIX, Table, unsafe_tables_probe
from swarmbook.ssh.commands import Script, sh

_CONVERTED_ENGINES = ("MyISAM", "Aria", "MEMORY", "CSV")
_MAX_NAME_LENGTH = 64 - len(ORIGINAL_SUFFIX)
# The table's rows differ between members, and ALTER TABLE would keep those differences. So one member's rows are copied
# into a new table. The original table is renamed during the copy, so that the application gets an error instead of
# losing a write. An interrupted conversion resumes at the copy step. If the copy fails, the original table gets its
# name back.
_CONVERT_SQL = f"""SET NAMES utf8mb4, sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone = '+00:00',
  max_statement_time = 0, group_concat_max_len = 1048576//
SET @db = _utf8mb4 x'{{database}}', @name = _utf8mb4 x'{{table}}'//
SET @table = CONCAT('`', REPLACE(@db, '`', '``'), '`.`', REPLACE(@name, '`', '``'))//
SET @new = CONCAT(@table, '{CONVERTED_SUFFIX}`'), @kept = CONCAT(@table, '{ORIGINAL_SUFFIX}`'), @table = CONCAT(@table, '`')//
BEGIN NOT ATOMIC
  IF EXISTS (SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = @db AND TABLE_NAME = @name) THEN BEGIN
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN EXECUTE IMMEDIATE CONCAT('DROP TABLE IF EXISTS ', @new); RESIGNAL; END;
    EXECUTE IMMEDIATE CONCAT('SET STATEMENT enforce_storage_engine = NULL FOR CREATE OR REPLACE TABLE ', @new, ' LIKE ', @table);
    EXECUTE IMMEDIATE CONCAT('ALTER TABLE ', @new, ' ENGINE = InnoDB, ROW_FORMAT = DEFAULT, TRANSACTIONAL = DEFAULT');
    EXECUTE IMMEDIATE CONCAT('RENAME TABLE ', @table, ' TO ', @kept);
  END; END IF;
  BEGIN
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
      EXECUTE IMMEDIATE CONCAT('RENAME TABLE ', @kept, ' TO ', @table);
      EXECUTE IMMEDIATE CONCAT('DROP TABLE ', @new);
      RESIGNAL;
    END;
    SELECT GROUP_CONCAT('`', REPLACE(COLUMN_NAME, '`', '``'), '`') INTO @columns FROM information_schema.COLUMNS
      WHERE TABLE_SCHEMA = @db AND TABLE_NAME = CONCAT(@name, '{ORIGINAL_SUFFIX}') AND IS_GENERATED = 'NEVER';
    EXECUTE IMMEDIATE CONCAT('TRUNCATE ', @new);
    SET wsrep_trx_fragment_unit = 'bytes', wsrep_trx_fragment_size = 16777216;
    EXECUTE IMMEDIATE CONCAT('INSERT INTO ', @new, ' (', @columns, ') SELECT ', @columns, ' FROM ', @kept);
    SELECT GREATEST({{counter}}, IFNULL(MAX(AUTO_INCREMENT), 0)) INTO @counter FROM information_schema.TABLES
      WHERE TABLE_SCHEMA = @db AND TABLE_NAME = CONCAT(@name, '{ORIGINAL_SUFFIX}');
    IF @counter > 1 THEN EXECUTE IMMEDIATE CONCAT('ALTER TABLE ', @new, ' AUTO_INCREMENT = ', @counter); END IF;
  END;
  EXECUTE IMMEDIATE CONCAT('RENAME TABLE ', @new, ' TO ', @table);
END//
"""  # noqa: S608 - constants


@dataclass(frozen=True)
class PendingConversions:
    """The tables to convert, by name, and the node whose rows are copied."""

    tables: dict[str, Table]
    node: str = ""


def _highest_auto_increment(book: Book, table: Table) -> int:
    """Return the table's highest AUTO_INCREMENT counter on any member, because each member has issued its own IDs."""
    names = ", ".join(f"_utf8mb4 x'{name.encode().hex()}'" for name in (table.table, table.table + ORIGINAL_SUFFIX))
    query = (
        "SELECT JSON_ARRAY(IFNULL(AUTO_INCREMENT, 0)) FROM information_schema.TABLES "  # noqa: S608 - hexadecimal
        f"WHERE TABLE_SCHEMA = _utf8mb4 x'{table.database.encode().hex()}' AND TABLE_NAME IN ({names})"
    )
    counters = book.fleet.each(
        lambda host: host.ask(query_probe(service_name(book.params, host.name), query, int)) or (),
        book.ready(book.params.members()),
    )
    return max((counter for each in counters.values() for counter in each), default=0)


def _convert_command(service: str, table: Table, counter: int) -> Script:
    return sh(
        "@!{container_lookup}; printf '%s' @{statements} | @!{client}",
        client=client_command("--database=mysql", "--delimiter=//", exec_options=["-i"]),
        statements=_CONVERT_SQL.format(
            database=table.database.encode().hex(), table=table.table.encode().hex(), counter=counter
        ),
        container_lookup=find_container(service),
    )


class ConvertTables(Step[PendingConversions, Params]):
    """Convert the unreplicated tables to InnoDB if ``mariadb_convert_tables`` is set.

    Each new table holds the writer's rows.

    Raises:
        OutOfOrder: No member accepts writes.
        UsageError: A table cannot be converted.
    """

    name = "table conversion"

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> PendingConversions:
        params = book.params
        _ = book.nodes  # raises OutOfOrder for a cluster that was never built
        if not params.mariadb_convert_tables:
            return PendingConversions({})
        for node in book.ready(params.members()):
            host = book.fleet[node]
            service = service_name(params, node)
            if host.ask(query_probe(service, "SELECT JSON_ARRAY(@@read_only IN ('0', 'OFF'))", bool)) != (True,):
                continue
            if (candidates := host.ask(unsafe_tables_probe(service))) is not None:
                tables = (
                    t
                    for t in candidates
                    if t.engine in (*_CONVERTED_ENGINES, CONVERTING) and not t.table.endswith(ORIGINAL_SUFFIX)
                )
                return PendingConversions(
                    {t.name: t for t in tables if t.name not in params.mariadb_unreplicated}, node
                )
        raise OutOfOrder(
            "no member accepts writes, so no table can be converted",
            where=", ".join(params.members()),
            next="swarmbook status PARAMS; on a standby, set mariadb_convert_tables: false",
        )

    def want(self, book: Book, seen: PendingConversions) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: PendingConversions) -> list[Change]:
        if refused := [t.name for t in seen.tables.values() if not t.convertible or len(t.table) > _MAX_NAME_LENGTH]:
            raise UsageError(
                "some tables cannot be converted; no table was changed",
                where=", ".join(refused),
                wanted=f"tables without triggers or system versioning, with names of at most {_MAX_NAME_LENGTH} characters",
                next="drop the triggers and create them again after the conversion, or list the tables in mariadb_unreplicated",
                code=Code.TABLES_NOT_REPLICATED,
            )
        return [Change(seen.node, Action.CONVERT_TABLE, table=name) for name in seen.tables]

    def apply(self, book: Book, wanted: Params, seen: PendingConversions, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            for change in todo.take(Action.CONVERT_TABLE):
                table = seen.tables[change.table]
                script = _convert_command(
                    service_name(wanted, change.host), table, _highest_auto_increment(book, table)
                )
                book.fleet[change.host].run(script, timeout_s=wanted.verify_timeout)

    def verify(self, wanted: Params, seen: PendingConversions) -> list[Check]:
        remaining = ", ".join(seen.tables) or "none"
        return [equal("cluster", "tables to convert", "none", remaining)] if wanted.mariadb_convert_tables else []

    def assume(self, ahead: Forecast, params: Params, seen: PendingConversions | None) -> PendingConversions:
        return seen or PendingConversions({})


convert = ConvertTables()
