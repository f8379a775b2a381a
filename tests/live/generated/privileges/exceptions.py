"""The documented differences between the cluster and a standalone server. Every other difference is a finding."""

import re

from .cases import BLOCK_WAYS, LIMIT, LOCK, PROGRAM_WAYS, READ_ONLY, TEMPORARY, TOP_LEVEL_WAYS
from .comments import GALERA_COMMENT
from .forms import FOREIGN_DEFINERS

_REFUSAL = 1180
#: The errors of a statement that exceeds a limit, by the limit's variable.
_LIMIT_ERRORS = {"max_statement_time": (1969, 1213, 1210, 1317), "max_session_mem_used": (1290, 1213, 1210, 1317)}
_DEADLOCK = 1213
_NOT_LOCKED = 1100
#: "Refused statements" in docs/schema.md, as far as the grammar has them and a standalone server can allow them.
_REFUSED = {
    "ALTER PROCEDURE and ALTER FUNCTION": r"ALTER (PROCEDURE|FUNCTION) ",
    "GRANT or REVOKE by an account without SET USER": r"(GRANT|REVOKE) ",
    "GRANT PROXY and REVOKE PROXY": r"(GRANT|REVOKE) PROXY ",
    "CURRENT_ROLE in a statement on accounts": r"(?!CREATE (OR REPLACE )?ROLE|.* DEFINER=).*\bCURRENT_ROLE\b",
    "a role for CURRENT_USER": r"(GRANT|REVOKE) (?!.* ON ).* (TO|FROM) .*\bCURRENT_USER\b",
    "SET PASSWORD with other assignments": r"SET (@a = 1, PASSWORD|PASSWORD .*, @a)",
    "CREATE OR REPLACE TABLE ... SELECT": r"CREATE OR REPLACE TABLE .* SELECT ",
    "a sequence in a default": r".* TABLE .*DEFAULT \((NEXT|LASTVAL|SETVAL)",
    "OPTIMIZE LOCAL": r"OPTIMIZE LOCAL ",
    "ALTER VIEW": r"ALTER .*\bVIEW ",
    "ALTER EVENT ... RENAME": r"ALTER .*\bEVENT .* RENAME ",
    "DISCARD TABLESPACE": r"ALTER TABLE \S+ DISCARD TABLESPACE",
}
_REFUSED_IN_10_11 = r"CREATE TABLE .* PARTITION BY .* SELECT "
_REFUSED_ON_TEMPORARY_TABLE = r"RENAME TABLE |.*\b(TRIGGER|PARTITION|SEQUENCE) "
_ALLOWED_UNDER_LOCKS = r"TRUNCATE |ALTER TABLE .* DISABLE KEYS$"
_WITHOUT_TABLE_PRIVILEGES = ("creator", "changer", "on_tables", "on_columns")
_WITHOUT_EFFECT = r"ANALYZE |REPAIR |CREATE .*\bEVENT .* AT '2001-"
#: The comments with which a definer may count as unreadable.
_UNCERTAIN_COMMENTS = ("control character", "other version", "nested")
#: A definer without a host can be a role, and is not removed.
_FOREIGN_DEFINER = re.compile("|".join(re.escape(clause) for clause in FOREIGN_DEFINERS if "@" in clause))


def find_permitted_failure(case, error, series):
    """Return why the cluster may give this error where a standalone server may succeed, or None.

    The statement must then have changed no member.
    """
    if case.session == LIMIT and error in _LIMIT_ERRORS[case.session_statement.split()[1]]:
        return "the session's limit"
    if error == _DEADLOCK and case.statement.startswith("OPTIMIZE LOCAL ") and case.way in PROGRAM_WAYS:
        return "OPTIMIZE LOCAL in a stored program"
    if error == _NOT_LOCKED and " AS a " in case.session_statement and case.statement.startswith("DROP TABLE "):
        return "DROP TABLE of a table that is locked under an alias"
    if error != _REFUSAL:
        return None
    for reason, pattern in _REFUSED.items():
        if re.match(pattern, case.statement):
            return reason
    if (case.session == LIMIT or "max_" in case.setting) and case.statement.startswith("SET PASSWORD"):
        return "SET PASSWORD under a limit"
    if series == "10.11" and re.match(_REFUSED_IN_10_11, case.statement):
        return "a partitioned CREATE TABLE ... SELECT"
    if _names_temporary_table(case) and re.match(_REFUSED_ON_TEMPORARY_TABLE, case.statement):
        return "a statement that names a temporary table"
    if case.comment and case.statement.startswith("SET PASSWORD"):
        return "SET PASSWORD with a comment"
    if case.comment in _UNCERTAIN_COMMENTS and " DEFINER=" in case.statement:
        return "a definer with an unusual comment"
    if "RSU" in case.setting and case.way in PROGRAM_WAYS:
        return "a word that could be a variable, in SET STATEMENT"
    if GALERA_COMMENT in case.text:
        return "a comment that only the receiving member would run"
    if case.sql_mode and case.setting.startswith("sql_mode"):
        return "SET STATEMENT changes the SQL mode in which the statement is parsed"
    if case.session == READ_ONLY and re.match(_WITHOUT_EFFECT, case.statement):
        return "a statement without an effect on a read-only member"
    if case.session == LOCK and not re.match(_ALLOWED_UNDER_LOCKS, case.statement):
        return "DDL under LOCK TABLES"
    if case.account in _WITHOUT_TABLE_PRIVILEGES and re.match(r"ALTER TABLE .* (RENAME|REFERENCES) ", case.statement):
        return "RENAME without CREATE and INSERT, or a foreign key without SELECT"
    if case.account == "on_columns" and re.match(r"(CREATE|ALTER) .*\bVIEW ", case.statement):
        return "a view of a column without SELECT"
    if case.has_role_as_definer and re.match(r"(CREATE|ALTER) .*\bVIEW ", case.statement):
        return "a view without a definer"
    if case.comment and case.way in BLOCK_WAYS and re.search(r"/\*M?!|\*/\*", case.text):
        return "an executable comment in BEGIN NOT ATOMIC"
    return None


def _names_temporary_table(case):
    if case.session != TEMPORARY:
        return False
    _, table = case.session_statement.split()[3].split(".")
    # DROP TRIGGER names its table through the trigger.
    statement = re.sub(r"^DROP TRIGGER .*", "child", case.statement)
    return table in re.findall(r"\w+", statement)


def reference_script(case):
    """Return the queries that have the documented result on a standalone server."""
    # Chance decides whether a statement exceeds a limit. If the cluster reports success, it must have the full effect.
    if case.session == LIMIT:
        case = case.without("session")
    # Galera releases the session's locks for this statement: see "Limits and locks" in docs/schema.md.
    if case.session == LOCK and re.match(r"CREATE (OR REPLACE )?SEQUENCE ", case.statement):
        case = case.without("session")
    # See "Definers" in docs/schema.md.
    text = case.text
    if case.way in TOP_LEVEL_WAYS:
        text = _FOREIGN_DEFINER.sub("DEFINER=CURRENT_USER", text)
    # The member runs this comment, and refuses it only if the statement is to be replicated.
    text = text.replace(GALERA_COMMENT, "/*!")
    return case.script(text)


def has_automatic_grants(case):
    """The creator of a routine gets no privileges on it, but DROP still revokes them: see docs/mariadb.md."""
    return not re.match(r"CREATE .*\b(PROCEDURE|FUNCTION|PACKAGE) ", case.statement)
