"""Find the literal passwords in a cell's source."""

import ast
import functools
import re
from collections.abc import Iterable, Iterator, Mapping
from urllib.parse import unquote

from swarmbook.base.secrets import MASK, mask, register
from swarmbook.base.sql_text import account_passwords, mask_account_passwords, password_placeholders
from swarmbook.model.python_source import parse_python

#: The IPython syntax at the start of a line: a shell command, or the name of a magic.
_IPYTHON_SYNTAX = re.compile(r"^([ \t]*)(?:!(?!=).*|%%?\w+)", re.MULTILINE)
_SECRET_NAME = re.compile(
    r"(password|passwd|passphrase|secret|token|credentials?|(api|access|private|secret)[_-]?key|(\b|_)(pass|pwd?))"
    r"(_?\d*$|_(?!file|path|dir|name|id|url|count|limit|length|type|rate|plugin))",
    re.IGNORECASE,
)
#: A string that is assigned to a variable, a keyword argument or a dictionary key.
_ASSIGNED_STRING = re.compile(
    r"""\b(?P<name>\w+)(?:["']\]? ?[:=]|(?:: \w+)? ?(?:=|<-)) ?(?P<quote>["'])(?P<value>[^"'\n]{6,})(?P=quote)"""
)
_URL_PASSWORD = re.compile(r"""://[^\s/:@"']*:([^\s/@"']+)@""")
#: Placeholders, references to secrets, and the start of a concatenation.
_NOT_A_LITERAL = re.compile(r"""\{.*\}|^(%s$|%\(|\$|<.*>$|env:|file:|generate$|\*+$|["']\s*[+,]|\s*\+)""")


def suggests_secret(name: str) -> bool:
    """Tell whether a parameter's name suggests a secret.

    Example:
        >>> [suggests_secret(name) for name in ("db_password", "apiKey", "max_tokens", "token_file")]
        [True, True, False, False]
    """
    return bool(_SECRET_NAME.search(name))


@functools.lru_cache(maxsize=1024)  # a run saves its notebook twice for each cell
def _literal_passwords(source: str) -> tuple[str, ...]:
    in_urls = _URL_PASSWORD.findall(source)
    values = [*account_passwords(source), *in_urls, *map(unquote, in_urls)]
    values += [match["value"] for match in _assigned_secrets(source)]
    literals = [value for value in values if not _NOT_A_LITERAL.search(value)]
    return (*literals, *_bound_passwords(source).values())


def contains_password(source: str) -> bool:
    """Tell whether code seems to contain a password that is not a known secret, which a record would mask."""
    return any(mask(literal) != MASK for literal in _literal_passwords(source))


def register_passwords(sources: Iterable[str]) -> None:
    """Mask the literal passwords of this code everywhere, because outputs, tracebacks and commands can repeat them."""
    for source in sources:
        for literal in _literal_passwords(source):
            register(literal)


def recorded_source(source: str) -> str:
    """Mask code for a record, including the passwords that are too short to be registered."""
    return mask_source(source) if contains_password(source) else mask(source)


def mask_source(source: str) -> str:
    """Mask the known secrets and the literal passwords in code.

    Example:
        >>> mask_source("book.sql('CREATE USER bob IDENTIFIED BY %s', ['tulip'])")
        "book.sql('CREATE USER bob IDENTIFIED BY %s', ['********'])"
    """
    replacements = dict.fromkeys(_bound_passwords(source), repr(MASK))
    for match in _assigned_secrets(source):
        if not _NOT_A_LITERAL.search(match["value"]):
            replacements[match["quote"] + match["value"] + match["quote"]] = repr(MASK)
    for password in _URL_PASSWORD.findall(source):
        if not _NOT_A_LITERAL.search(password):
            replacements[f":{password}@"] = f":{MASK}@"
    for literal, masked in replacements.items():
        source = source.replace(literal, masked)
    return mask_account_passwords(mask(source))


def _assigned_secrets(source: str) -> Iterator[re.Match[str]]:
    return (match for match in _ASSIGNED_STRING.finditer(source) if suggests_secret(match["name"]))


def _bound_passwords(source: str) -> dict[str, str]:
    """Return the literals that a call binds to the password of an account statement, by their source text."""
    if "%s" not in source and "%(" not in source:
        return {}
    for code in (source, _IPYTHON_SYNTAX.sub(r"\1_;", source)):
        try:
            tree = parse_python(code)
        except SyntaxError:
            continue
        return {
            ast.get_source_segment(code, node) or str(node.value): str(node.value) for node in _bound_literals(tree)
        }
    return {}


def _bound_literals(tree: ast.Module) -> Iterator[ast.Constant]:
    variables: dict[str, ast.expr] = {}
    for node in ast.walk(tree):
        match node:
            case ast.Assign([ast.Name(name)], value):
                variables[name] = value
    for call in (node for node in ast.walk(tree) if isinstance(node, ast.Call)):
        keywords = {keyword.arg: keyword.value for keyword in call.keywords}
        arguments = [*call.args, *(keywords[name] for name in ("query", "args") if name in keywords)]
        if len(arguments) < 2:
            continue
        values = _values_by_placeholder(_resolved(arguments[1], variables))
        for placeholder in password_placeholders(_statement_text(_resolved(arguments[0], variables))):
            if placeholder in values:
                password = _resolved(values[placeholder], variables)
                if isinstance(password, ast.Constant) and password.value:
                    yield password


def _resolved(node: ast.expr, variables: Mapping[str, ast.expr]) -> ast.expr:
    return variables.get(node.id, node) if isinstance(node, ast.Name) else node


def _statement_text(node: ast.expr) -> str:
    """Return the literal parts of a string, an f-string or a concatenation."""
    match node:
        case ast.Constant(str(text)):
            return text
        case ast.JoinedStr(parts):
            return "".join(map(_statement_text, parts))
        case ast.BinOp(left, ast.Add(), right):
            return _statement_text(left) + _statement_text(right)
    return "?"


def _values_by_placeholder(node: ast.expr) -> dict[object, ast.expr]:
    match node:
        case ast.List(items) | ast.Tuple(items):
            return dict(enumerate(items))
        case ast.Dict(keys, values):
            return {key.value: value for key, value in zip(keys, values) if isinstance(key, ast.Constant)}
        case ast.Call(ast.Name("dict"), [], keywords):
            return {keyword.arg: keyword.value for keyword in keywords}
    return {0: node}
