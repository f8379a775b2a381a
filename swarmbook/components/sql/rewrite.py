"""Adapt statements, so that every member of a cluster gets the result of a standalone server. No I/O."""

import itertools
import re
from collections.abc import Callable

from swarmbook.components.sql.statements import (
    DEFINER,
    STORED_OBJECT,
    Statement,
    database_and_table,
    quote,
    substitute,
    top_level_matches,
)

CONVERTED_ENGINES = ("MyISAM", "Aria", "MEMORY", "CSV", "ARCHIVE")
CONVERTED_ENGINE = f"(?:{'|'.join(CONVERTED_ENGINES)}|HEAP|Maria)"
_ENGINE_OPTION = rf"\bENGINE\b\s*=?\s*(?P<mark>['\"`]?){CONVERTED_ENGINE}\b(?P=mark)"
_TABLE_OPTIONS = {
    _ENGINE_OPTION: "ENGINE=InnoDB",
    r"\bROW_FORMAT\s*=?\s*(FIXED|PAGE)\b": "MIN_ROWS=0",
    r"\b(PAGE_CHECKSUM|TRANSACTIONAL)\s*=\s*[01]\b": "MIN_ROWS=0",
}
#: MySQL prints these attributes of a column and of an index in comments that MariaDB skips.
_MYSQL_ATTRIBUTES = {r"/\*!80023 INVISIBLE \*/": "INVISIBLE", r"/\*!80000 INVISIBLE \*/": "IGNORED"}
#: Galera resets these two variables before each statement, so a script's own values are kept in user variables.
ID_VARIABLES = ("auto_increment_increment", "auto_increment_offset")
_STANDALONE_IDS = ", ".join(f"{name} = CAST(IFNULL(@swarmbook_{name}, 1) AS UNSIGNED)" for name in ID_VARIABLES)


def rewrite_for_galera(statement: Statement, database: str, definer_for: Callable[[str, str], str]) -> Statement:
    """Make tables InnoDB and sequences uncached, and set the definer.

    Args:
        database: The default database.
        definer_for: Maps an object's database and its old definer to the new definer.
    """
    if statement.match(r"(CREATE (OR REPLACE )?|ALTER (ONLINE |IGNORE )*)TABLE"):
        return _rewrite_table(statement)
    if statement.match(r"CREATE (OR REPLACE )?SEQUENCE"):
        return _rewrite_sequence(_rewrite_table(statement))
    if statement.match(r"(INSERT|REPLACE) DELAYED\b"):
        return statement.with_text(re.sub("DELAYED", "", statement.text, count=1, flags=re.I))
    stored = statement.stored_object
    # ALTER PROCEDURE and ALTER FUNCTION keep the definer, and accept no DEFINER clause.
    if not stored or statement.match("ALTER (PROCEDURE|FUNCTION)"):
        return statement
    text = statement.text
    old = top_level_matches(rf"{DEFINER}|\b{STORED_OBJECT}", text)[0]
    owner_database, _ = database_and_table(stored["name"], database)
    user = definer_for(owner_database, (old["user"] or "").strip("'\"`"))
    rest = text[old.end() :].lstrip() if old["user"] else text[old.start() :]
    return statement.with_text(f"{text[: old.start()]}DEFINER={quote(user)}@`%` {rest}")


def names_converted_engine(statement: Statement) -> bool:
    """Tell whether a table's definition names an engine that :func:`rewrite_for_galera` replaces."""
    return bool(top_level_matches(_ENGINE_OPTION, statement.text, statement.quoted))


def _rewrite_table(statement: Statement) -> Statement:
    text = statement.text
    query = ""
    if selects := top_level_matches(r"\bSELECT\b", text, statement.quoted):
        query = text[selects[0].start() :]
        text = text[: selects[0].start()]
    for pattern, replacement in _TABLE_OPTIONS.items():
        for option in reversed(top_level_matches(pattern, text, statement.quoted)):
            text = text[: option.start()] + replacement + text[option.end() :]
    if statement.has_word("PARTITION"):
        text = substitute(rf"\bENGINE\s*=\s*{CONVERTED_ENGINE}\b", "ENGINE=InnoDB", text, statement.quoted)
    for pattern, replacement in _MYSQL_ATTRIBUTES.items():
        text = substitute(pattern, replacement, text, statement.quoted)
    return statement.with_text(text + query)


def _rewrite_sequence(statement: Statement) -> Statement:
    text = substitute(r"\bCACHE\b\s*=?\s*\d+", "NOCACHE", statement.text)
    if not statement.has_word("CACHE|NOCACHE"):
        table_options = top_level_matches(r"\b(ENGINE|COMMENT)\b", text)
        position = table_options[0].start() if table_options else len(text)
        text = f"{text[:position]}\nNOCACHE {text[position:]}"
    return statement.with_text(text)


def with_disabled_event(statement: Statement) -> Statement:
    """Make CREATE EVENT create a disabled event. Any other statement stays as it is.

    Example:
        >>> with_disabled_event(Statement(b"CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1")).text
        'CREATE EVENT e ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1'
    """
    stored = statement.stored_object
    if not stored or stored["kind"].upper() != "EVENT" or not statement.match("CREATE"):
        return statement
    text = statement.text
    words = top_level_matches(r"(?<![\w$@.])(ON|ENABLE|DISABLE|COMMENT|DO)(?![\w$])", text, statement.quoted)
    # The event's name may be one of these words, except for the ON of ON SCHEDULE.
    after_name = itertools.dropwhile(lambda word: word[0].upper() != "ON", words)
    clause = next(word for word in after_name if word[0].upper() != "ON")
    end = clause.end() if clause[0].upper() in ("ENABLE", "DISABLE") else clause.start()
    return statement.with_text(f"{text[: clause.start()]}DISABLE {text[end:].lstrip()}")


def with_standalone_ids(sql: bytes) -> bytes:
    """Make a statement generate the IDs 1, 2, 3, instead of IDs that increase by the number of members."""
    return f"SET STATEMENT {_STANDALONE_IDS} FOR ".encode() + sql


def with_session_time(sql: bytes) -> bytes:
    """Make the other members run DDL in the session's time zone, and with the same microseconds in the current time.

    Galera replicates DDL before it runs, and includes these two values only if they were used. NOW(6) uses both.
    """
    return f"EXECUTE IMMEDIATE IF(NOW(6), x'{sql.hex()}', NULL)".encode()


def replicable(statement: Statement) -> bytes:
    """Return the form in which a statement is sent to the writer."""
    defines_table = statement.match(r"(CREATE (OR REPLACE )?(TEMPORARY )?|ALTER (ONLINE |IGNORE )*)TABLE")
    if statement.changes_rows or statement.match(r"(SELECT|DO)\b") or (defines_table and statement.has_word("SELECT")):
        return with_standalone_ids(statement.data)
    if defines_table:
        return with_session_time(statement.data)
    return statement.data
