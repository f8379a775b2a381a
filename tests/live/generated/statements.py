"""Draw the statements of an application's session from the grammar, and its settings from the server's own list."""

import re

from .forms import COPY_FORMS, GRAMMARS, START
from .grammar import expand_all

_VARIABLES = """SELECT LOWER(VARIABLE_NAME), VARIABLE_TYPE, DEFAULT_VALUE, NUMERIC_MIN_VALUE, ENUM_VALUE_LIST
FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_SCOPE LIKE 'SESSION%' AND READ_ONLY = 'NO' ORDER BY 1"""
_FUNCTIONS = "SELECT * FROM information_schema.SQL_FUNCTIONS ORDER BY 1"
_SKIPPED_VARIABLES = re.compile(
    # These end the session, or only limit a wait.
    r".*timeout.*|completion_type|timestamp"
    # The plugin force_binlog ignores this one: see docs/mariadb.md.
    r"|sql_log_bin"
    # A standalone server refuses these. The forms for several connections set them.
    r"|wsrep_trx_fragment_.*"
    # Chance decides whether a statement exceeds one of these limits. The package `privileges` tests them.
    r"|max_statement_time|max_session_mem_used|max_tmp_session_space_usage"
)
_CHARSETS = ["utf8mb4", "utf8mb3", "latin1", "binary", "sjis"]
_COLLATIONS = ["utf8mb4_bin", "utf8mb4_general_ci", "latin1_german2_ci"]
#: The server does not list the values of a text variable. Each pattern matches the names of such variables.
_TEXT_VALUES = {
    "time_zone": ["+05:30", "-08:00", "Europe/Berlin", "SYSTEM"],
    "character_set_collations": ["", "utf8mb4=utf8mb4_bin", "latin1=latin1_bin,utf8mb3=utf8mb3_unicode_ci"],
    "character_set_.*": _CHARSETS,
    "collation_.*": _COLLATIONS,
    "lc_.*": ["de_DE", "ja_JP", "en_US"],
    ".*storage_engine": ["InnoDB", "MyISAM", "Aria", "MEMORY"],
    "system_versioning_asof": ["2020-01-01 00:00:00"],
}
#: The variables that applications and their drivers set most often.
_COMMON_VARIABLES = ("time_zone", "sql_mode", "foreign_key_checks", "character_set_client", "collation_connection")
_MIX = {"write": 40, "transaction": 6, "change": 32, "program": 6, "unreplicated": 1, "report": 4, "setting": 6}
#: The weight of each group of forms, by the kind of batch. Only "together" has several connections.
WEIGHTS = {
    "alone": _MIX | {"lone_change": 2},
    "together": _MIX | {"unrepeatable_write": 4},
    "reports": {"report": 1},
    "copies": _MIX | {"load": 8, "tool_setting": 4, "feature": 8},
}


def read_vocabulary(server):
    """Return a server's session variables with some values for each, and its functions."""
    variables = {}
    for name, *description in server.rows(_VARIABLES):
        if not _SKIPPED_VARIABLES.fullmatch(name) and (values := _sample_values(name, *description)):
            variables[name] = values
    return variables, [name for (name,) in server.rows(_FUNCTIONS)]


def _sample_values(name, kind, default, minimum, choices):
    if kind == "FLAGSET":
        return [f"'{flag}={state}'" for flag in choices.split(",") if flag != "default" for state in ("on", "off")]
    if choices:
        names = choices.split(",")
        return [f"'{choice}'" for choice in [*names, *([""] if kind == "SET" else [])]]
    if minimum is not None:
        return [minimum, f"{minimum} + 1", f"{minimum} + 7", default or "0"]
    texts = next((texts for pattern, texts in _TEXT_VALUES.items() if re.fullmatch(pattern, name)), [])
    return [f"'{text}'" for text in texts]


class Statements:
    """Seeded statements for one of the kinds of batch in ``WEIGHTS``."""

    def __init__(self, rng, vocabulary, kind):
        self._rng = rng
        self._variables, functions = vocabulary
        self._grammar = rng.choice(GRAMMARS) | {"function": functions}
        if kind == "copies":
            self._grammar |= COPY_FORMS
        self._weights = WEIGHTS[kind]

    def start(self):
        """Return the statements that create the tables."""
        return self._expand_all(START)

    def session(self, count):
        """Return about ``count`` statements."""
        rng = self._rng
        settings = rng.choice([0, 2, 8, 20]) if "setting" in self._weights else 0
        statements = [f"SET {self._assignment()}" for _ in range(settings)]
        while len(statements) < count:
            (kind,) = rng.choices(list(self._weights), list(self._weights.values()))
            if kind == "setting":
                statements.append(f"SET {self._assignment()}")
                continue
            form = rng.choice(self._grammar[kind])
            series = self._expand_all(form if isinstance(form, list) else [form])
            statements += self._wrap(series[0]) if kind == "change" else series
        return [*statements, "UNLOCK TABLES", "COMMIT"]

    def _assignment(self):
        name = self._rng.choice(_COMMON_VARIABLES if self._rng.random() < 0.25 else list(self._variables))
        value = "DEFAULT" if self._rng.random() < 0.1 else self._rng.choice(self._variables[name])
        return f"{name} = {value}"

    def _wrap(self, statement):
        """Return the statement in one of the ways in which a client can send it."""
        text = "'" + statement.replace("'", "''") + "'"
        # The server keeps a parsed statement, whose tables can change before it runs again.
        (change,) = self._expand_all([self._rng.choice(self._grammar["change"])])
        procedure = f"CREATE OR REPLACE PROCEDURE migration() {statement}"
        ways = [
            [f"EXECUTE IMMEDIATE {text}"],
            [f"PREPARE prepared FROM {text}", "EXECUTE prepared", "EXECUTE prepared"],
            [f"PREPARE prepared FROM {text}", change, "EXECUTE prepared"],
            [f"BEGIN NOT ATOMIC {statement}; END"],
            [f"BEGIN NOT ATOMIC IF 1 THEN {statement}; END IF; END"],
            [procedure, "CALL migration()", "DROP PROCEDURE migration"],
            [procedure, "CALL migration()", change, "CALL migration()", "DROP PROCEDURE migration"],
            [f"SET STATEMENT {self._assignment()} FOR {statement}"],
            [f"/* it's a migration */ /*!40000 {statement} */"],
            [f"DO 1; {statement}; DO 2"],
        ]
        return self._rng.choice(ways) if self._rng.random() < 0.25 else [statement]

    def _expand_all(self, forms):
        return expand_all(self._rng, self._grammar, forms)
