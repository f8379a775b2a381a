"""Find common mistakes in the shell commands that a user passes to a step.

The patterns only refuse or suggest. Whether a host's ``sh`` supports a construct is for that shell to decide.
"""

import re
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.ssh.commands import Script, sh

_PLAIN_DOUBLE_QUOTES = r'"(?:\\.|[^"\\])*"'
_SUBSTITUTION = rf"""\$\((?:\\.|'[^']*'|{_PLAIN_DOUBLE_QUOTES}|\([^()]*\)|[^()'"\\])*\)"""
#: A command substitution inside double quotes can have quotes of its own.
_DOUBLE_QUOTES = rf'"(?:\\.|{_SUBSTITUTION}|(?!\$\()[^"\\])*"|{_PLAIN_DOUBLE_QUOTES}'
_QUOTED_VARIABLE = re.compile(r'"\$(?:\w+|\{\w+\})"')
_TOKEN = re.compile(
    rf"""(?P<quoted>\\.|'[^']*'|{_DOUBLE_QUOTES}|\$\(\(.*?\)\))
      | (?P<comment>(?<![^\s;&|(])\#[^\n]*)
      | (?<!<)<<(?P<strips_tabs>-?)[ \t]*['"\\]?(?P<delimiter>\w[\w.-]*)['"]?
      | (?P<newline>\n)""",
    re.DOTALL | re.VERBOSE,
)
#: Matches the text before the name of a command.
_COMMAND_START = r"(?:^|[;&|(`\n])\s*(?:(?:if|then|elif|else|while|until|do|!|\{)\s+)*"

_ARGUMENTS = r"(?:[^;&|\n(`]|\([^()]*\)|`[^`]*`)*"
#: Matches a call of ``[`` or ``test``, up to any of its arguments.
_TEST_START = rf"{_COMMAND_START}(?:\[|test)(?=\s){_ARGUMENTS}"

_BRACE_ITEM = r"""[\w.*/+@~$'"-]*"""
_BRACES = rf"(?<![$@])\{{(?:{_BRACE_ITEM}(?:,{_BRACE_ITEM})+|\w+\.\.\w+(?:\.\.\d+)?)\}}"
#: These programs give braces no meaning, unlike ``curl``, ``grep``, ``jq`` or ``nft``.
_PLAIN_PROGRAMS = (
    r"(?:mkdir|rmdir|touch|cp|mv|rm|ls|ln|cat|tee|stat|install|chmod|chown|chgrp|echo|test|\[|for"
    r"|apt|apt-get|dpkg|dnf|yum|rpm|systemctl)"
)
#: A path with braces, unless they are a repetition such as ``{1,3}``.
_PATH_WITH_BRACES = rf"(?=[^\s;&|]*/)[\w./~$'\"-]*(?!\{{\d*,\d*\}}){_BRACES}"
_BRACE_EXPANSION = (
    rf"{_COMMAND_START}(?:sudo\s+)?(?:{_PLAIN_PROGRAMS}\s{_ARGUMENTS}{_BRACES}"
    rf"|(?:grep|sed|head|tail|wc|find|diff|cmp|tar|rsync)(?=\s){_ARGUMENTS}\s{_PATH_WITH_BRACES})"
)


@dataclass(frozen=True)
class BashFeature:
    """A feature of Bash that ``sh`` parses without an error, and then treats as a failed command or as plain text.

    Args:
        pattern: Matches the feature in the result of :func:`code_of`.
        trial: Exits with 0 in a shell that supports the feature.
        instead: The portable form.
        works_in_bash: False for a mistake that resembles Bash, but that no shell accepts.
    """

    name: str
    pattern: str
    trial: Script
    instead: str
    works_in_bash: bool = True


def _builtin(name: str, instead: str) -> BashFeature:
    return BashFeature(name, rf"{_COMMAND_START}{re.escape(name)}\s", sh("command -v @{name}", name=name), instead)


def _mistaken_operator(operator: str, instead: str) -> BashFeature:
    trial = sh("[ 1 @{operator} 1 ] || [ $? = 1 ]", operator=operator)
    pattern = rf"{_TEST_START}(?<!=)\s{operator}\s(?!\])"
    return BashFeature(f"{operator} in a test", pattern, trial, instead, works_in_bash=False)


_BASH_FEATURES = (
    _builtin("[[", "[ ... ]"),
    _builtin("source", ". FILE"),
    _builtin("let", "NAME=$((...))"),
    _builtin("declare", "NAME=VALUE"),
    _builtin("typeset", "NAME=VALUE"),
    _builtin("pushd", "(cd FOLDER && COMMAND)"),
    _builtin("mapfile", "a loop with read"),
    _builtin("readarray", "a loop with read"),
    _builtin("shopt", "find"),
    BashFeature("((", rf"{_COMMAND_START}\(\([^()\n]*\)\)", sh("((1))"), '[ "$a" -gt "$b" ]'),
    BashFeature("==", rf"{_TEST_START}\s==\s", sh("[ a == a ]"), "a single ="),
    BashFeature("pipefail", rf"{_COMMAND_START}set\s[^;&|\n]*pipefail", sh("set -o pipefail"), "separate commands"),
    BashFeature("brace expansion", _BRACE_EXPANSION, sh('[ "$(echo {a,b})" = "a b" ]'), "a list of the words"),
    BashFeature("echo -e", rf"{_COMMAND_START}echo\s+(?:-n\s+)?-n?en?\s", sh('[ -z "$(echo -e)" ]'), "printf"),
    BashFeature("$'...'", r"(?<!\$)\$''", sh("[ $'a' = a ]"), "plain quotes or printf"),
    BashFeature(
        "test -v",
        rf"{_TEST_START}(?:\[|\btest|!|-a|-o)\s+-v\s|{_COMMAND_START}(?:\[|test)\s+-v\s",
        sh("[ -v PATH ]"),
        '[ -n "${NAME+x}" ]',
    ),
    BashFeature(
        "$UID or $EUID",
        r"(?s)\A(?!.*(?:UID=|\bread\s|(?<![^\s;&|])\.\s)).*\$\{?E?UID\}?\"?\s+-(?:eq|ne|lt|le|gt|ge)\s",
        sh('[ -n "$EUID$UID" ]'),
        "$(id -u)",
    ),
    _mistaken_operator("=~", "grep -Eq or case"),
    _mistaken_operator("-gte", "-ge"),
    _mistaken_operator("-lte", "-le"),
    _mistaken_operator("-neq", "-ne"),
    BashFeature(
        "] without a space before it",
        rf"{_COMMAND_START}\[\s(?:(?!\s\])[^;&|\n(`]|\([^()]*\)|`[^`]*`)*\S\](?=[ \t]*(?:$|[;&|)\n]|\d?>))",
        sh("[ -n a]"),
        "[ ... ]",
        works_in_bash=False,
    ),
)


def bash_features(script: str) -> list[BashFeature]:
    """List the features of Bash that a script appears to use."""
    code = code_of(script)
    return [feature for feature in _BASH_FEATURES if re.search(feature.pattern, code)]


def starts_background_program(script: str) -> bool:
    """Tell whether a script has the operator ``&``."""
    return bool(re.search(r"(?<![&<>])&(?!&)", code_of(script)))


def has_fixed_operands(script: str) -> bool:
    """Tell whether all of a script's operands are written in the script, and none comes from a program or a file.

    If ``test`` rejects such an operand, the check itself is wrong. An operand that comes from a program or a file may
    only be missing until the step's fix has run.
    """
    has_substitution = "$(" in script or "`" in script
    return not has_substitution and not re.search(rf"[*?]|\bread\s|{_COMMAND_START}\.\s", code_of(script))


def code_of(script: str) -> str:
    """Return a script without its quoted text, comments and here-documents."""
    return _scan(script)[0]


def refuse_unclosed_here_document(script: str) -> None:
    """Refuse a here-document whose delimiter has extra spaces. ``sh`` would read the remaining commands as its text."""
    if delimiter := _scan(script)[1]:
        raise UsageError(
            f"a here-document never ends, because the line {delimiter} has spaces around the word",
            next="remove the spaces, for example with textwrap.dedent; to write a file, use ensure_file",
            code=Code.NOTEBOOK_INVALID,
        )


def _placeholder(quoted: str) -> str:
    """Return the code that stands for quoted text. It keeps the kind of quote, and a variable that is quoted alone."""
    if quoted.startswith("'"):
        return "''"
    return quoted if _QUOTED_VARIABLE.fullmatch(quoted) else '""'


def _scan(script: str) -> tuple[str, str]:
    """Return a script's code, and the delimiter of a here-document that is closed only by a line with extra spaces."""
    code = ""
    misplaced = ""
    here_documents: list[re.Match[str]] = []
    position = 0
    while token := _TOKEN.search(script, position):
        code += script[position : token.start()]
        position = token.end()
        if token["quoted"]:
            code += _placeholder(token["quoted"])
        elif token["delimiter"]:
            here_documents.append(token)
        elif token["newline"]:
            code += "\n"
            for operator in here_documents:
                rest = script[position:]
                delimiter = operator["delimiter"]
                indent = r"\t*" if operator["strips_tabs"] else ""
                end = re.search(rf"^{indent}{re.escape(delimiter)}(?=\n|\Z)", rest, re.MULTILINE)
                if end is None and delimiter in map(str.strip, rest.splitlines()):
                    misplaced = delimiter
                position += end.end() if end else len(rest)
            here_documents = []
    return code + script[position:], misplaced
