"""Find common mistakes in the shell commands that a user passes to a step.

The patterns only refuse or suggest. Whether a host's ``sh`` supports a construct is for that shell to decide.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.ssh.commands import Script, sh

_TOKEN = re.compile(
    r"""(?P<quoted>\\.|'[^']*'|"(?:\\.|[^"\\])*"|\$\(\(.*?\)\))
      | (?P<comment>(?<![^\s;&|(])\#[^\n]*)
      | (?<!<)<<(?P<strips_tabs>-?)[ \t]*['"\\]?(?P<delimiter>\w[\w.-]*)['"]?
      | (?P<newline>\n)""",
    re.DOTALL | re.VERBOSE,
)
#: Matches the text before the name of a command.
_COMMAND_START = r"(?:^|[;&|(`\n])\s*(?:(?:if|then|elif|else|while|until|do|!|\{)\s+)*"

_ARGUMENTS = r"(?:[^;&|\n(]|\([^()]*\))*"


@dataclass(frozen=True)
class BashFeature:
    """A feature of Bash that ``sh`` parses without an error, and then treats as a failed command.

    Args:
        pattern: Matches the feature in the result of :func:`code_of`.
        trial: Exits with 0 in a shell that supports the feature.
        instead: The portable form.
    """

    name: str
    pattern: str
    trial: Script
    instead: str


def _builtin(name: str, instead: str) -> BashFeature:
    return BashFeature(name, rf"{_COMMAND_START}{re.escape(name)}\s", sh("command -v @{name}", name=name), instead)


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
    BashFeature("==", rf"{_COMMAND_START}(?:\[|test)\s{_ARGUMENTS}\s==\s", sh("[ a == a ]"), "a single ="),
    BashFeature("pipefail", rf"{_COMMAND_START}set\s[^;&|\n]*pipefail", sh("set -o pipefail"), "separate commands"),
)


def bash_features(script: str) -> list[BashFeature]:
    """List the features of Bash that a script appears to use."""
    code = code_of(script)
    return [feature for feature in _BASH_FEATURES if re.search(feature.pattern, code)]


def starts_background_program(script: str) -> bool:
    """Tell whether a script has the operator ``&``."""
    return bool(re.search(r"(?<![&<>])&(?!&)", code_of(script)))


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
            code += "''"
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
