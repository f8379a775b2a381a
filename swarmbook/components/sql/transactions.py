"""Follow the transactions of a script, as a server does. This module does no I/O."""

from dataclasses import dataclass, field

from swarmbook.components.sql.splitting import UnclearScript
from swarmbook.components.sql.statements import Statement, assignments, variable_name

_BEGIN = r"BEGIN( WORK)?$|START TRANSACTION( WITH CONSISTENT SNAPSHOT| READ WRITE)?$"
_COMMIT = r"COMMIT( WORK)?( AND NO CHAIN)?( NO RELEASE)?$"
_KEEPS_TRANSACTION = r"(SELECT|DO|USE|PREPARE|DEALLOCATE|DROP PREPARE)\b"
_SWITCHES = {"0": False, "off": False, "false": False, "1": True, "on": True, "true": True, "default": True}
#: These values describe a session's previous statement, which may be one of swarmbook's own.
_PREVIOUS_RESULT = r"\b(ROW_COUNT|FOUND_ROWS)(?=\s*\()|@@(\w+\.)?(warning|error)_count\b"
_PREVIOUS_RESULT_NAMES = (b"row_count", b"found_rows", b"warning_count", b"error_count")


def begins_or_commits(statement: Statement) -> bool:
    """Tell whether a statement is a plain BEGIN, START TRANSACTION or COMMIT."""
    return bool(statement.match(f"{_BEGIN}|{_COMMIT}"))


def previous_result_in(statement: Statement) -> str:
    """Return the name, such as ROW_COUNT, by which a statement reads the result of the previous statement, if any."""
    # Tokenizing every row of a dump would be slow.
    text = statement.data.lower()
    if not any(name in text for name in _PREVIOUS_RESULT_NAMES) or statement.stored_object:
        return ""
    name = statement.search(_PREVIOUS_RESULT)
    return name[0] if name else ""


@dataclass
class Transactions:
    """The transaction state of a script's session.

    Args:
        has_changes: The open transaction has changed rows.
    """

    has_changes: bool = False
    _has_begun: bool = False
    #: The value of autocommit, and of the user variables that may restore it.
    _switches: dict[str, bool] = field(default_factory=lambda: {"autocommit": True})

    @property
    def is_open(self) -> bool:
        """Whether a row change would remain uncommitted."""
        return self._has_begun or not self._switches["autocommit"]

    def follow(self, statement: Statement) -> bool:
        """Note the next statement, and tell whether it commits the earlier ones.

        Raises:
            UnclearScript: Only a server can tell where the following transactions end.
        """
        if statement.changes_rows or statement.match(r"(CALL|EXECUTE)\b"):
            self.has_changes = self.is_open
            return False
        if statement.match(r"SET\b"):
            had_autocommit = self._switches["autocommit"]
            self._follow_settings(statement)
            commits = self._switches["autocommit"] and not had_autocommit
        else:
            # BEGIN and DDL also commit.
            commits = not statement.match(_KEEPS_TRANSACTION)
        if commits:
            self.has_changes = False
            self._has_begun = bool(statement.match(_BEGIN))
        return commits

    def _follow_settings(self, statement: Statement) -> None:
        before = dict(self._switches)
        for variable, text in assignments(statement):
            value = text.partition("=")[2].strip().strip("'\"").lower()
            is_variable = value.startswith("@") and value.removeprefix("@@").removeprefix("session.") == variable_name(
                value
            )
            switch = before.get(variable_name(value)) if is_variable else _SWITCHES.get(value)
            if variable == "completion_type" or (variable == "autocommit" and switch is None):
                remedy = "set autocommit only to 0 or 1, and do not set completion_type"
                raise UnclearScript(statement.line, f"sets {variable}, so its transactions are unclear", remedy)
            if switch is None:
                self._switches.pop(variable, None)
            else:
                self._switches[variable] = switch
