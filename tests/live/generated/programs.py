"""Wrap plain statements as an install script does: in procedures, prepared statements and transactions."""

import itertools

from .servers import literal, quote, script_of


def _called(statement, name):
    return [
        f"DELIMITER $end$\nCREATE PROCEDURE {name}() BEGIN {statement}; END $end$\nDELIMITER ;\nCALL {name}()",
        f"DROP PROCEDURE {name}",
    ]


def _prepared(statement, name):
    return [
        f"SET @{name} = {literal(statement)}",
        f"PREPARE {name} FROM @{name}",
        f"EXECUTE {name}",
        f"DEALLOCATE PREPARE {name}",
    ]


def _from_a_temporary_table(statement, name):
    return [
        f"CREATE TEMPORARY TABLE {name} (text LONGTEXT CHARSET utf8mb4)",
        f"INSERT INTO {name} VALUES ({literal(statement)})",
        f"SELECT text INTO @{name} FROM {name}",
        f"EXECUTE IMMEDIATE @{name}",
    ]


def _committed(statement, name):
    return ["BEGIN", statement, "COMMIT"]


def _unchanged(statement, name):
    return [statement]


_WRAPPERS = (_called, _prepared, _from_a_temporary_table, _committed, _unchanged)


def program_of(tables, rng):
    """Return a script that creates and fills the tables, and rolls some other changes back."""
    names = (f"step{number}" for number in itertools.count())
    script = []
    for table in tables:
        script += [*table.settings, *table.before]
        script += rng.choice(_WRAPPERS)(table.create, next(names))
        if table.rows:
            script += rng.choice(_WRAPPERS)(table.insert(table.rows), next(names))
            script += ["BEGIN", f"DELETE FROM {quote(table.name)}", "ROLLBACK"]
        script += table.after
    return script_of(script)
