"""Find what would behave differently on the cluster, although the rows and definitions are equal."""

import re
from collections.abc import Iterator
from itertools import pairwise

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.galera.option_files import custom_settings
from swarmbook.components.sql.schema import SchemaObject, definition_of, objects_of, user_databases
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import Statement, names_in
from swarmbook.components.sql.target import Target
from swarmbook.params import Params
from swarmbook.phases.migrate.fence import events_with_status
from swarmbook.phases.migrate.findings import Finding
from swarmbook.phases.migrate.source import Source

#: The compared server variables, and their values on a member without mariadb_settings.
_MEMBER_DEFAULTS = {
    "time_zone": "UTC",
    "sql_mode": "STRICT_TRANS_TABLES,ERROR_FOR_DIVISION_BY_ZERO,NO_AUTO_CREATE_USER,NO_ENGINE_SUBSTITUTION",
    "collation_server": "utf8mb4_uca1400_ai_ci",
    "transaction_isolation": "REPEATABLE-READ",
    "explicit_defaults_for_timestamp": "ON",
}
_OPTION_NAMES = {"time_zone": "default_time_zone"}
_GRANTS_QUERY = "SELECT 1 FROM mysql.db WHERE Host = '%%' AND User = %s AND %s LIKE Db"


def _configured_variables(params: Params) -> dict[str, str]:
    """Derive the members' variables from the parameters, for an assessment without a cluster."""
    variables = dict(_MEMBER_DEFAULTS)
    if params.mariadb_version == "10.11":
        variables["collation_server"] = "utf8mb4_general_ci"
    settings = custom_settings(params)
    for name in variables:
        if line := settings.get(_OPTION_NAMES.get(name, name)):
            variables[name] = line.partition("=")[2].strip("'\"")
    return variables


def _value(variables: dict[str, str], name: str) -> str:
    if name == "transaction_isolation":
        return variables.get(name) or variables["tx_isolation"]
    if name == "time_zone":
        zone = variables.get("system_time_zone", "UTC") if variables[name] == "SYSTEM" else variables[name]
        return "UTC" if zone in ("+00:00", "Etc/UTC") else zone
    return variables.get(name, "")


def _setting_changes(source: Source, cluster: dict[str, str]) -> Iterator[Finding]:
    for name in _MEMBER_DEFAULTS:
        old = _value(source.variables, name)
        new = _value(cluster, name)
        differs = set(old.lower().split(",")) != set(new.lower().split(","))
        items = [f"'{old}' on the source, '{new}' on the cluster"] if differs else []
        yield Finding(
            f"different {name}", items, f"to keep it, set {_OPTION_NAMES.get(name, name)} in mariadb_settings"
        )


def _foreign_references(source: Source) -> Iterator[tuple[SchemaObject, str, str]]:
    """Yield each view or stored program that names an object of another database, its definer and that database."""
    objects = objects_of(source.server, user_databases(source.server))
    names = {(item.database, item.name) for item in objects}
    for item in objects:
        if item.database not in source.databases or item.kind in ("TABLE", "SEQUENCE"):
            continue
        sql = definition_of(source.server, item).sql
        header = Statement.of(sql).stored_object
        if header and not re.search(r"\bSQL SECURITY INVOKER\b", sql):
            databases = {first for first, second in pairwise(names_in(sql)) if (first, second) in names}
            for database in sorted(databases - {item.database}):
                yield item, (header["user"] or "").strip("'\"`"), database


def behaviour_changes(source: Source, cluster: Server | None = None) -> Iterator[Finding]:
    """Compare the source with the running cluster, or with the cluster that the parameters describe."""
    variables = dict(cluster.rows("SHOW GLOBAL VARIABLES")) if cluster else _configured_variables(source.book.params)
    yield from _setting_changes(source, variables)
    enabled = [".".join(event) for event in events_with_status(source.server, source.databases, "ENABLED")]
    yield Finding(
        "dormant events",
        [] if source.variables["event_scheduler"] == "ON" else enabled,
        "copied as disabled, because the source's event scheduler is off",
    )
    yield Finding(
        "objects that use another database",
        [f"{item} uses {database}" for item, _, database in _foreign_references(source)],
        "migrate that database too, and grant it to the object's new definer",
    )


def require_definer_access(source: Source, target: Target) -> None:
    """Refuse a copy if an object's new definer has no privileges on a migrated database that the object uses."""
    for item, old_definer, database in _foreign_references(source):
        definer = target.definer(item.database, old_definer)
        if database in source.databases and not target.server.rows(_GRANTS_QUERY, definer, database):
            raise UsageError(
                f"{item} uses {database}, on which its new definer has no privileges; nothing was changed",
                where="mariadb_grants",
                next=f"add {database} to mariadb_databases and 'ALL ON {database} TO {definer}' to mariadb_grants; "
                "then: swarmbook run PARAMS --only 07",
                code=Code.MIGRATION_REFUSED,
            )
