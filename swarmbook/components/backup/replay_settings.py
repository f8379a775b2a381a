"""Make a replica use the settings with which a schema change ran. No I/O.

A member logs these settings in a SET STATEMENT clause, which a replication thread ignores. Such a statement is therefore
put between two more events, which set the variables for the session and reset them.

A replication thread would also grant privileges on a new routine to its definer, which the members do not.
"""

from __future__ import annotations

import re

#: ``replicated_settings`` in ``swarmbook/images/galera/corrections/ddl_settings.h``, and those of earlier releases.
SETTINGS = (
    "alter_algorithm",
    "innodb_compression_default",
    "innodb_default_encryption_key_id",
    "innodb_ft_enable_stopword",
    "innodb_ft_user_stopword_table",
    "innodb_strict_mode",
    "mhnsw_default_distance",
    "mhnsw_default_m",
    "sql_quote_show_create",
    "system_versioning_alter_history",
    "max_heap_table_size",
    "max_sort_length",
    "sort_buffer_size",
    "block_encryption_mode",
    "default_regex_flags",
    "default_week_format",
    "div_precision_increment",
    "old_mode",
)
_NAME = "|".join(SETTINGS).encode()
_ASSIGNMENT = rb"(?:%s)=(?:\d+|NULL|'[\w,-]+'|_utf8mb3 0x[0-9a-f]+)" % _NAME
_COMMENTS = rb"(?:\s|/\*(?![!M])(?:(?!\*/).)*\*/|(?:#|-- )[^\n]*\n)*"
#: The member appends its assignments to those of the client, if there are any.
_CLAUSE = re.compile(
    _COMMENTS + rb"SET\s+STATEMENT\s(?:.*?, )??(%s(?:, %s)*) FOR\b" % (_ASSIGNMENT, _ASSIGNMENT),
    re.IGNORECASE | re.DOTALL,
)
#: This may also match the creation of another object, on which the setting has no effect.
_NEW_ROUTINE = re.compile(
    _COMMENTS + rb"(?:/\*M?!\d*\s*)?CREATE\b.*?\b(?:PROCEDURE|FUNCTION|PACKAGE)\b", re.IGNORECASE | re.DOTALL
)
_WITHOUT_AUTOMATIC_GRANTS = (
    b"SET @grants = @@automatic_sp_privileges, GLOBAL automatic_sp_privileges = OFF",
    b"SET GLOBAL automatic_sp_privileges = @grants",
)
_MAX_CLAUSE_BYTES = 4096


def setting_statements(statement: bytes) -> tuple[bytes, bytes] | None:
    """Return the statements that set and reset the settings of a schema change, or None if it has no settings."""
    text = statement[:_MAX_CLAUSE_BYTES]
    if _NEW_ROUTINE.match(text):
        return _WITHOUT_AUTOMATIC_GRANTS
    clause = _CLAUSE.match(text)
    if not clause:
        return None
    defaults = b", ".join(name + b"=DEFAULT" for name in re.findall(rb"(\w+)=", clause[1]))
    return b"SET SESSION " + clause[1], b"SET SESSION " + defaults
