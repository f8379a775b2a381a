"""Draw a case: a statement, its account, the way in which it is sent, and the state of its session."""

from dataclasses import dataclass, replace

from ..grammar import expand_all
from ..servers import literal
from .comments import STYLES, add_comments
from .forms import GRAMMAR, GROUPS
from .start import ACCOUNTS, WRAPPER

READ_ONLY = "read-only member"
LIMIT = "limit"
LOCK = "LOCK TABLES"
TEMPORARY = "temporary table"
_ROLE = "SET ROLE"
_OSU_METHOD = "wsrep_OSU_method"
#: The server parses the statement as part of the client's query.
TOP_LEVEL_WAYS = ("", "after another statement")
_PREPARED_WAYS = ("EXECUTE IMMEDIATE", "PREPARE", "PREPARE, twice")
BLOCK_WAYS = ("BEGIN NOT ATOMIC", "after SET in a block", "with a handler")
PROGRAM_WAYS = (*BLOCK_WAYS, "definer's rights", "invoker's rights")
_WAYS = [*[""] * 6, "EXECUTE IMMEDIATE", *TOP_LEVEL_WAYS, *_PREPARED_WAYS, *PROGRAM_WAYS]
_SETTINGS = [
    *["wsrep_OSU_method = RSU"] * 3, "`wsrep_osu_method` = 'rsu', sql_notes = 0", "wsrep_on = OFF", "sql_log_bin = 0",
    "foreign_key_checks = 0", "lock_wait_timeout = 5", "sql_mode = ''",
]  # fmt: skip
_SESSION_WEIGHTS = {"": 60, READ_ONLY: 10, LIMIT: 10, LOCK: 4, TEMPORARY: 6, _ROLE: 2, _OSU_METHOD: 2}
_LOCKING_ACCOUNTS = ["app", "app", "granter", "role_admin", "locking_admin"]
_SESSION_GRAMMAR = {
    LIMIT: ["SET max_statement_time = <seconds>", "SET max_session_mem_used = <bytes>"],
    "seconds": ["0.000001", "0.0005", "0.005", "0.02", "0.02"],
    "bytes": ["8192", "100000", "150000", "300000"],
    LOCK: ["LOCK TABLES <lock>", "LOCK TABLES own.t <lock_type>, own.<second> <lock_type>"],
    "lock": ["own.t <lock_type>", "own.t <lock_type>", "own.<second> <lock_type>", "own.t AS a WRITE"],
    "second": ["child", "spare", "parts", "v"],
    "lock_type": ["READ", "WRITE", "WRITE"],
    _ROLE: ["SET ROLE NONE", "SET ROLE editor", "SET ROLE manager"],
    _OSU_METHOD: ["SET wsrep_OSU_method = RSU", "EXECUTE IMMEDIATE 'SET wsrep_OSU_method = RSU'"],
    TEMPORARY: ["CREATE TEMPORARY TABLE <hidden> (id INT PRIMARY KEY, n INT)"],
    "hidden": ["own.t", "own.t", "own.t", "own.spare", "own.child", "own.fresh", "own.parts", "own.v", "other.t"],
}
#: In place of this account, its role is the definer of the stored program.
_DEFINER_ROLES = {"in_role": "editor"}
#: Copying these rows exceeds every time limit above.
_MANY_ROWS = "INSERT INTO own.t SELECT seq, 1 FROM own.seq_3_to_60000"
_SLOW_FORMS = [
    "ALTER TABLE own.t ADD a INT, ALGORITHM=COPY",
    "ALTER TABLE own.t MODIFY n BIGINT",
    "OPTIMIZE TABLE own.t",
]


@dataclass(frozen=True)
class Script:
    """The queries of a case, in the order in which they are sent.

    Args:
        as_root: Root sends these to the writer.
        account: This account sends the other queries. Its default database is ``own``, if it may use that database.
        runs: Each of these runs the case's statement once.
    """

    as_root: list
    account: str
    preparation: list
    runs: list


@dataclass(frozen=True)
class Case:
    """A statement and its circumstances. An empty field stands for the simplest choice.

    Args:
        form: The grammar's form from which the statement was drawn.
        caller: The account that calls a stored program with the definer's rights.
        commented: The statement with comments in the style ``comment``.
        setting: The assignments of a SET STATEMENT clause.
        session_statement: The statement that gives the session the state ``session``.
    """

    account: str
    form: str
    statement: str
    sql_mode: str = ""
    way: str = ""
    caller: str = ""
    comment: str = ""
    commented: str = ""
    setting: str = ""
    session: str = ""
    session_statement: str = ""

    @property
    def features(self):
        """Return the circumstances that are not the simplest, by field."""
        return {name: value for name in ("session", "way", "comment", "setting") if (value := getattr(self, name))}

    @property
    def text(self):
        text = self.commented if self.comment else self.statement
        return f"SET STATEMENT {self.setting} FOR {text}" if self.setting else text

    @property
    def has_role_as_definer(self):
        return self.way == "definer's rights" and self.account in _DEFINER_ROLES

    def without(self, *features):
        return replace(self, **dict.fromkeys(features, ""))

    def script(self, text):
        """Return the queries that send ``text`` in this case's way."""
        as_root = [_MANY_ROWS] if self.form in _SLOW_FORMS else []
        account = self.account
        if self.way == "definer's rights":
            definer = _DEFINER_ROLES.get(account, f"{account}@localhost")
            as_root.append(f"CREATE OR REPLACE DEFINER={definer} PROCEDURE {WRAPPER}() {text}")
            account = self.caller
        if self.way == "invoker's rights":
            as_root.append(f"CREATE OR REPLACE PROCEDURE {WRAPPER}() SQL SECURITY INVOKER {text}")
        preparation, runs = _queries(self.way, text)
        if self.sql_mode:
            preparation.insert(0, f"SET sql_mode = {self.sql_mode}")
        if self.session in _SESSION_GRAMMAR:
            preparation.append(self.session_statement)
        return Script(as_root, account, preparation, runs)


def _queries(way, text):
    """Return the queries that prepare a statement, and those that run it."""
    prepare = f"PREPARE prepared FROM {literal(text)}"
    return {
        "": ([], [text]),
        "after another statement": ([], [f"DO 1; {text}"]),
        "EXECUTE IMMEDIATE": ([], [f"EXECUTE IMMEDIATE {literal(text)}"]),
        "PREPARE": ([prepare], ["EXECUTE prepared"]),
        "PREPARE, twice": ([prepare], ["EXECUTE prepared", "EXECUTE prepared"]),
        "BEGIN NOT ATOMIC": ([], [f"BEGIN NOT ATOMIC {text}; END"]),
        "after SET in a block": ([], [f"BEGIN NOT ATOMIC SET wsrep_OSU_method = RSU; {text}; END"]),
        "with a handler": ([], [f"BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR SQLEXCEPTION RESIGNAL; {text}; END"]),
        "definer's rights": ([], [f"CALL {WRAPPER}()"]),
        "invoker's rights": ([], [f"CALL {WRAPPER}()"]),
    }[way]


def draw_case(rng):
    (group,) = rng.choices(GROUPS, [group.weight for group in GROUPS])
    (session,) = rng.choices(list(_SESSION_WEIGHTS), list(_SESSION_WEIGHTS.values()))
    account = rng.choice(group.accounts if rng.random() < 0.85 else list(ACCOUNTS))
    form = rng.choice(group.forms)
    if session == LIMIT and rng.random() < 0.2:
        account = "app"
        form = rng.choice(_SLOW_FORMS)
    if session == LOCK:
        account = rng.choice(_LOCKING_ACCOUNTS)
    if session == TEMPORARY:
        account = rng.choice(["temporary", "app"])
    if session == _ROLE:
        account = rng.choice(["in_role", "role_admin"])
    (statement,) = expand_all(rng, GRAMMAR | {"self": [f"{account}@localhost"]}, [form])
    statement = " ".join(statement.split())
    comment = rng.choice(STYLES) if rng.random() < group.commented_share else ""
    case = Case(
        account=account,
        form=form,
        statement=statement,
        sql_mode=group.sql_mode,
        way=rng.choice([*TOP_LEVEL_WAYS, *_PREPARED_WAYS] if group.sql_mode else _WAYS),
        caller=rng.choice([account, "nobody", "app"]),
        comment=comment,
        commented=add_comments(rng, statement, comment) if comment else "",
        setting=rng.choice(_SETTINGS) if rng.random() < 0.15 else "",
        session=session,
        session_statement=_draw_session_statement(rng, session),
    )
    # See "Limits and locks" in docs/schema.md.
    if session == LIMIT and statement.startswith("SET @a = 1, PASSWORD"):
        return case.without("session", "session_statement")
    return case


def _draw_session_statement(rng, session):
    if session not in _SESSION_GRAMMAR:
        return ""
    (statement,) = expand_all(rng, _SESSION_GRAMMAR, [rng.choice(_SESSION_GRAMMAR[session])])
    return statement
