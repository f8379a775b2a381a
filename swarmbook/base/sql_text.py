"""Remove credentials and data from SQL before it is recorded.

Where the end of a string is not certain, the text is cut at the string's start. That end depends on the session's SQL
mode and character set, which are not known here.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable

from swarmbook.base.redaction import MASK

#: A longer statement is cut, because it can only be data.
_MAX_LENGTH = 3000
_CUT = "..."
_MAX_OUTLINED_BYTES = 100_000
_NAME = r"`(?:[^`]|``)*`"
_STRING = r"""(?:'(?:[^'\\]|''|\\[^'])*'(?!')|"(?:[^"\\]|""|\\[^"])*"(?!"))"""
_TYPE = r"\b(?:N?(?:VAR)?CHAR|(?:VAR)?BINARY|(?:TINY|SMALL|MEDIUM|BIG)?INT|DECIMAL|NUMERIC|FLOAT|DOUBLE|BIT|DATETIME|TIME|TIMESTAMP|VECTOR)\([\d, ]{1,9}\)"
_TOKEN = re.compile(
    rf"(?P<account>(?:{_NAME}|'[\w.$-]*')@(?:{_NAME}|'[\w.:/%-]*'))"
    rf"|(?P<kept>{_NAME}|/\*M?!\d*)|(?P<type>{_TYPE})"
    rf"|(?P<string>{_STRING}|\b0[xb]\w+)"
    r"|(?P<comment>(?:--(?=\s)|\#)[^\n]*|/\*.*?\*/)"
    r"""|(?P<unclear>['"`]|/\*)"""
    r"|(?P<number>(?<![\w$])\d+(?:\.\d*)?(?:e[-+]?\d+)?(?![\w$]))",
    re.I | re.S,
)
_CREDENTIAL_WORDS = re.compile(
    r"IDENTIFIED|PASSW|authentication_string|global_priv|CRYPT|SECRET|TOKEN|PWD|\bPASS\b|_KEY\b|_AUTH\b|://"
    r"|(?:\b|_)PW\b|PASSPHRASE|CREDENTIAL|APIKEY|`KEY`|\.KEY\b|`HASH`|[(,]\s*HASH\s*[,)]|\bHASH\s*=|_HASH\b|\b(?:SHA[12]?|MD5)\s*\(",
    re.I,
)
#: A query, after any comments that the server does not execute.
_QUERY = re.compile(
    r"(?:[\s(]|/\*(?!M?!)(?:[^*]|\*(?!/))*\*/|(?:--(?=\s)|#)[^\n]*\n|SET\s+STATEMENT\s+[\w\s=,.]+?\sFOR\s)*"
    r"(?:SELECT|WITH|VALUES|SHOW|DESC|DESCRIBE|EXPLAIN|HELP|CHECK|CHECKSUM|ANALYZE\s+(?:FORMAT\s*=\s*\w+\s+)?SELECT)\b",
    re.I,
)
_WRITES_FILE = re.compile(r"\b(?:OUT|DUMP)FILE\b", re.I)
_DEFINITION = re.compile(r"\s*(CREATE|ALTER)\b", re.I)
_ROW_VALUES = re.compile(r"^(\s*(?:INSERT|REPLACE)\b.*?\bVALUES?\s*)\(.*", re.I | re.S)
#: The server's errors that quote only names, such as those of an unknown table or column.
_ERRORS_WITH_NAMES = frozenset(
    {1007, 1008, 1044, 1046, 1048, 1049, 1050, 1051, 1052, 1054, 1060, 1061, 1072, 1091, 1109, 1136, 1142, 1143, 1146}
    | {1193, 1227, 1264, 1265, 1304, 1305, 1364, 1396, 1406, 1451, 1452, 4025}
)
_SYNTAX_ERROR = 1064
#: The errors of SIGNAL, whose whole message can be built from a row.
_SIGNAL_ERRORS = (1642, 1643, 1644)
_FIRST_VALUE = re.compile(r"""['"`]|(?<![\w-])-?\d""")
_FINAL_NAME = re.compile(r"' (for (?:key '[\w.$]+'|column [`\w.$]+ at row \d+))$")
#: The text before a password or a hash in an account statement.
_PASSWORD_KEYWORDS = (
    r"(?:\bIDENTIFIED\s+BY(?:\s+PASSWORD)?\s*|\b(?:VIA|WITH|OR)\s+\w+\s+(?:USING|AS|BY)\s*"  # noqa: S105 - a pattern
    r"|PASSWORD\s*\(\s*|\bMASTER_PASSWORD\s*=\s*|\bSET\s+PASSWORD\b[^=\n]{0,200}=\s*)"
)
#: The forms that an SQL quote has inside a shell command, longest first.
_SINGLE_QUOTED_QUOTES = ["""'"'"'""".replace("'", """'"'"'"""), """'"'"'""", r"'\''"]
_QUOTE = "|".join([*map(re.escape, _SINGLE_QUOTED_QUOTES), r"""\\*['"]"""])
_CLOSING_QUOTE = r"""(?P=quote)(?=[\\'"]*(?:[\s;),]|$))"""
#: A password without a closing quote extends to the end of its line.
_ACCOUNT_PASSWORD = re.compile(
    # Keywords that are a whole shell word, such as a pattern for grep, have no password.
    rf"""(?P<shell_quote>['"]){_PASSWORD_KEYWORDS}(?P=shell_quote)\s"""
    rf"|(?P<keywords>{_PASSWORD_KEYWORDS})(?P<quote>{_QUOTE})"
    rf"(?P<password>(?:\\(?P=quote)|(?P=quote){{2}}|(?!{_CLOSING_QUOTE}).)*)(?P=quote)?",
    re.I,
)
#: A password without quotes, which is a syntax error. Placeholders and shell variables are not passwords.
_UNQUOTED_PASSWORD = re.compile(
    r"(?P<keywords>(?:(?-i:\bIDENTIFIED)|\bUSER\s+\S+\s+IDENTIFIED)\s+BY\s+(?:PASSWORD\s+)?)"
    r"""(?![\s'"\\%$?{@<]|\*{8}|PASSWORD\b|\.\.\.)[^\s'"]+""",
    re.I,
)
_PLACEHOLDER = re.compile(r"%%|%(?:\((?P<name>\w+)\))?s")

_ACCOUNT_PART = rf"""(?:{_NAME}|'[^'\\]*'|"[^"\\]*"|%s|%\(\w+\)s|[\w.$%-]+(?:\(\))?)"""
_ACCOUNT = rf"{_ACCOUNT_PART}(?:@{_ACCOUNT_PART})?"
_ACCOUNTS = rf"{_ACCOUNT}(?:\s*,\s*{_ACCOUNT})*"
#: The part of an account statement that cannot contain a password.
_ACCOUNT_STATEMENT_HEAD = re.compile(
    rf"\s*(?:CREATE|ALTER)\s+(?:OR\s+REPLACE\s+)?USER\s+(?:IF\s+(?:NOT\s+)?EXISTS\s+)?{_ACCOUNTS}"
    rf"|\s*GRANT\b.*?\bTO\s+{_ACCOUNTS}"
    rf"|\s*SET\s+PASSWORD\b(?:\s+FOR\s+{_ACCOUNT})?"
    r"|.*?(?:\bIDENTIFIED(?=\s+(?:BY|VIA|WITH)\b)|\bMASTER_PASSWORD\b|\bOPTIONS\s*\(.*?\bPASSWORD\b)",
    re.I | re.S,
)
_ACCOUNT_OPTION = r"REQUIRE|NONE|SSL|X509|AND|WITH|GRANT|ADMIN|OPTION|ACCOUNT|LOCK|UNLOCK"
_OPTIONS_WITHOUT_PASSWORD = re.compile(
    rf"(?:[\s;]|(?:{_ACCOUNT_OPTION})\b|MAX_\w+\s+[\d.]+\b|(?:SUBJECT|ISSUER|CIPHER)\s*{_STRING})*", re.I
)
_ACCOUNT_KEYWORD = re.compile(
    rf"{_ACCOUNT_OPTION}|IDENTIFIED|BY|VIA|USING|AS|OR|(?:OLD_)?PASSWORD|EXPIRE|DEFAULT|NEVER|INTERVAL|DAY|SUBJECT|ISSUER"
    r"|CIPHER|MAX_\w+_(?:HOUR|CONNECTIONS|TIME)|MASTER_[A-Z_]+"
    r"|ed25519|mysql_(?:native|old)_password|unix_socket|pam|gssapi|parsec|%s|'\*{8}'",
    re.I,
)
_ACCOUNT_WORD = re.compile(
    rf"(?P<kept>,\s*{_ACCOUNT}(?=\s+IDENTIFIED\b)|%\(\w+\)s|(?:\*/|\.\.\.)\s*$)|{_NAME}|[^\s(),;=]+", re.I
)


def _rewritten(statement: str, replace: Callable[[re.Match[str]], str]) -> str:
    text = statement[:_MAX_LENGTH]
    parts = []
    done = 0
    for token in _TOKEN.finditer(text):
        parts.append(text[done : token.start()])
        if token["unclear"]:
            return "".join([*parts, _CUT])
        parts.append(replace(token))
        done = token.end()
    return "".join([*parts, text[done:], _CUT if len(statement) > _MAX_LENGTH else ""])


def without_literals(statement: str) -> str:
    """Replace a statement's strings and numbers with question marks, and remove its comments.

    Example:
        >>> without_literals("UPDATE t1 SET name = 'Ann', pay = 1.5 WHERE id = 7 -- for Ann")
        'UPDATE t1 SET name = ?, pay = ? WHERE id = ?'
        >>> without_literals("INSERT INTO t1 (id) VALUES (1), (2)")
        'INSERT INTO t1 (id) VALUES (...)'
    """

    # Elsewhere, the name of a type is a function, whose arguments are data.
    defines_columns = bool(_DEFINITION.match(statement))

    def replace(token: re.Match[str]) -> str:
        if token["comment"]:
            return " "
        if token["type"]:
            return token[0] if defines_columns else re.sub(r"\d+", "?", token[0])
        return token["account"] or token["kept"] or "?"

    return _ROW_VALUES.sub(r"\1(...)", _rewritten(statement, replace)).strip()


def outline(script: bytes) -> str:
    """List the statements at the beginning of a script, without values, passwords and immediate repeats.

    Example:
        >>> outline(b"INSERT INTO t VALUES ('a;b'); INSERT INTO t VALUES (2); DROP TABLE t;")
        'INSERT INTO t VALUES (...); DROP TABLE t'
    """
    text = script[:_MAX_OUTLINED_BYTES].decode(errors="replace")
    ends = []
    for token in re.finditer(f"{_TOKEN.pattern}|;", text, _TOKEN.flags):
        if token["unclear"]:
            break
        if token[0] == ";":
            ends.append(token.start())
    statements = (text[start + 1 : end] for start, end in itertools.pairwise([-1, *ends, len(text)]))
    masked = filter(None, (without_literals(without_credentials(statement)) for statement in statements))
    listed = [statement for statement, _ in itertools.groupby(masked)]
    if len(script) > _MAX_OUTLINED_BYTES:
        listed.append(f"{_CUT} ({len(script):,} bytes in all)")
    return "; ".join(listed)


def without_names(statement: str) -> str:
    """Replace the quoted names in a statement without literals, so that the same query on many tables is one text."""
    return re.sub(_NAME, "?", statement)


def looks_like_query(statement: str) -> bool:
    """Tell whether a statement has the form of a query. Only the server knows whether a function in it writes.

    Example:
        >>> [looks_like_query(text) for text in ("/* disk */ SELECT 1", "SET GLOBAL read_only = 1", "KILL 7")]
        [True, False, False]
    """
    return bool(_QUERY.match(statement)) and not _WRITES_FILE.search(statement)


def mentions_credentials(statement: str) -> bool:
    """Tell whether any string of a statement may be a password, a hash or a key."""
    if _CREDENTIAL_WORDS.search(statement):
        return True
    # A misspelled keyword must not reveal the password after it.
    text = _rewritten(statement, lambda token: " " if token["comment"] else token[0])
    head = _ACCOUNT_STATEMENT_HEAD.match(text)
    return head is not None and not _OPTIONS_WITHOUT_PASSWORD.fullmatch(text, head.end())


def without_credentials(statement: str, *, keeps_numbers: bool = False) -> str:
    """Mask every string and number except the names of accounts, if the statement mentions credentials.

    Example:
        >>> without_credentials("CREATE USER 'ann'@'%' IDENTIFIED BY 'tulip'")
        "CREATE USER 'ann'@'%' IDENTIFIED BY '********'"
    """

    def replace(token: re.Match[str]) -> str:
        if token["comment"]:
            return " "
        if token["number"] and not keeps_numbers:
            return MASK
        return f"'{MASK}'" if token["string"] else token[0]

    if not mentions_credentials(statement):
        return statement
    return _with_only_keywords(_rewritten(statement, replace), keeps_numbers=keeps_numbers)


def _with_only_keywords(statement: str, *, keeps_numbers: bool) -> str:
    """Mask the words after the account in an account statement, because a malformed password can look like any token."""
    head = _ACCOUNT_STATEMENT_HEAD.match(statement)
    if head is None:
        return statement

    def replace(word: re.Match[str]) -> str:
        is_kept = word["kept"] or _ACCOUNT_KEYWORD.fullmatch(word[0]) or (keeps_numbers and word[0].isdigit())
        return word[0] if is_kept else MASK

    return head[0] + _ACCOUNT_WORD.sub(replace, statement[head.end() :])


def without_row_values(number: int, message: str, *, is_statement_recorded: bool = False) -> str:
    """Cut a server's error message at its first value, unless the error is known to quote only names.

    Args:
        is_statement_recorded: The record has the statement as it was sent, so a syntax error may quote it.

    Example:
        >>> without_row_values(1062, "Duplicate entry 'ann@example.com' for key 'email'")
        "Duplicate entry ... for key 'email'"
    """
    if number in _ERRORS_WITH_NAMES or (number == _SYNTAX_ERROR and is_statement_recorded):
        return message
    if number in _SIGNAL_ERRORS:
        return f"SIGNAL {_CUT}"
    value = _FIRST_VALUE.search(message)
    if value is None:
        return message
    shown = message[: value.start()] + _CUT
    name = _FINAL_NAME.search(message)
    return f"{shown} {name[1]}" if name else shown


def mask_account_passwords(text: str) -> str:
    """Mask the passwords of account statements inside other text, such as a shell command."""

    def replace(match: re.Match[str]) -> str:
        if not match["password"]:
            return match[0]
        return f"{match['keywords']}{match['quote']}{MASK}{match['quote']}"

    return _UNQUOTED_PASSWORD.sub(rf"\g<keywords>{MASK}", _ACCOUNT_PASSWORD.sub(replace, text))


def account_passwords(text: str) -> list[str]:
    """List the passwords of the account statements inside other text."""
    quoted = [match["password"] for match in _ACCOUNT_PASSWORD.finditer(text) if match["password"]]
    unquoted = [match[0].removeprefix(match["keywords"]) for match in _UNQUOTED_PASSWORD.finditer(text)]
    return [*quoted, *unquoted]


def password_placeholders(statement: str) -> list[int | str]:
    """List the placeholders that stand for a password: the position of each ``%s``, and the name of each ``%(name)s``.

    Example:
        >>> password_placeholders("CREATE USER %s@'%%' IDENTIFIED BY %s")
        [1]
    """
    placeholders = [match for match in _PLACEHOLDER.finditer(statement) if match[0] != "%%"]
    password_starts = {match.end() for match in re.finditer(_PASSWORD_KEYWORDS, statement, re.I)}
    return [match["name"] or index for index, match in enumerate(placeholders) if match.start() in password_starts]
