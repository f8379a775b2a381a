"""Find the statements that only swarmbook's corrections make safe, so that a stock server refuses them. No I/O."""

import re
from collections.abc import Iterable

from swarmbook.components.sql.statements import STRING, Statement, assignments

_TABLE_DDL = r"(ALTER|DROP|RENAME|TRUNCATE|OPTIMIZE|CREATE (OR REPLACE )?(\w+ )?INDEX)\b"
_WAIT_CLAUSE = r"\bNOWAIT\b|\bWAIT\s*[+.\d]"
_OTHER_ZONE = re.compile(r"""=\s*['"](?!([+-]0?0:00|UTC|Etc/UTC|SYSTEM)['"])""", re.IGNORECASE)
#: Python decodes each byte that is not UTF-8 to one of these characters.
_NOT_UTF8 = re.compile("[\udc80-\udcff]")


def _stored_object_problem(statement: Statement, header: re.Match[str]) -> str:
    kind = header["kind"].upper()
    if kind == "VIEW" and (statement.match(r"ALTER\b") or re.search(r"\bIF\s+NOT\s+EXISTS\b", header[0], re.I)):
        return "the other members would get another view; use CREATE OR REPLACE VIEW"
    labels = [header["name"], *re.findall(rf"\bCOMMENT\s*({STRING})", statement.text, re.I | re.S)]
    if kind in ("VIEW", "PROCEDURE", "FUNCTION") and _NOT_UTF8.search("".join(labels)):
        return "the other members would misread its name or comment; define it in UTF-8"
    return ""


def _problem(statement: Statement, *, has_other_zone: bool) -> str:
    if header := statement.stored_object:
        return _stored_object_problem(statement, header)
    if statement.match(_TABLE_DDL) and statement.search(_WAIT_CLAUSE):
        return "it could time out on one member alone; remove WAIT or NOWAIT"
    if has_other_zone and statement.changes_rows:
        return "the other members would compute generated columns in UTC; remove SET time_zone, and use CONVERT_TZ()"
    return ""


def find_stock_problem(statements: Iterable[Statement]) -> tuple[int, str] | None:
    """Return the index of the first statement that a stock server replicates wrongly, and the reason with its remedy."""
    has_other_zone = False
    for index, statement in enumerate(statements):
        if statement.match(r"SET\b(?! STATEMENT)") and (zone := dict(assignments(statement)).get("time_zone")):
            has_other_zone = bool(_OTHER_ZONE.search(zone))
        if problem := _problem(statement, has_other_zone=has_other_zone):
            return index, f"with mariadb_corrections: false, {problem}"
    return None
