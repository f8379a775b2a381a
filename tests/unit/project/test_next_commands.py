"""Every command and option that an error or the error catalogue suggests must exist."""

import ast
import itertools
import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from swarmbook.base.catalog import catalog_entries
from swarmbook.cli import main
from swarmbook.model.phases import PHASES
from tests.unit.source import nodes_of

ROOT = Path(__file__).resolve().parents[3]
#: Marks the end of a command within a sentence.
_ENDS = re.compile(
    r"[;,()`\n]|: |\.(?=\s|$)| (?:says|shows|lists|and|with|or|to|then|brings|builds|goes|unlocks|prints|starts|it|reports|lays|writes)\b"
)
#: Words that follow "swarmbook" in prose and are not commands.
_PROSE = {
    "make",
    "looks",
    "uses",
    "merges",
    "that",
    "wrote",
    "cannot",
    "for",
    "installs",
    "creates",
    "had",
    "knows",
    "--help",
}
#: The placeholder for a value that is known only at run time.
_UNKNOWN = "VALUE"


def texts(node: ast.expr) -> list[str]:
    """Return every string that an expression can produce, with a placeholder for run-time values."""
    if isinstance(node, ast.Constant):
        return [str(node.value)] if isinstance(node.value, str) else [_UNKNOWN]
    if isinstance(node, ast.JoinedStr):
        return ["".join(parts) for parts in itertools.product(*map(texts, node.values))]
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Add):
        return [left + right for left in texts(node.left) for right in texts(node.right)]
    if isinstance(node, ast.IfExp):
        return [*texts(node.body), *texts(node.orelse)]
    if isinstance(node, ast.BoolOp):
        return [text for value in node.values for text in texts(value)]
    return [_UNKNOWN]


def suggestions() -> Iterator[tuple[str, str]]:
    """Yield the location and text of every suggested next step."""
    for path in sorted((ROOT / "swarmbook").rglob("*.py")):
        for node in nodes_of(path):
            for keyword in node.keywords if isinstance(node, ast.Call) else ():
                if keyword.arg == "next":
                    for text in texts(keyword.value):
                        yield f"{path.relative_to(ROOT)}:{node.lineno}", text
    for failure in catalog_entries():
        for code in re.findall("`([^`]+)`", f"{failure.means} {failure.fix}"):
            yield f"failures.yaml: {failure.name}", code


def commands(text: str) -> Iterator[list[str]]:
    for found in re.finditer(r"\bswarmbook (?=[a-z-]+)", text):
        command = _ENDS.split(text[found.start() :], maxsplit=1)[0]
        words = re.findall(r"""'[^']*'|"[^"]*"|\S+""", command)
        if words[1:] and not words[1].startswith(_UNKNOWN) and words[1] not in _PROSE:
            yield words[1:]


SUGGESTED = [(where, words) for where, text in suggestions() for words in commands(text)]


def test_the_scan_finds_the_suggested_commands() -> None:
    assert len(SUGGESTED) > 150


@pytest.mark.parametrize(
    ("where", "words"), SUGGESTED, ids=[f"{where} {' '.join(words)}"[:90] for where, words in SUGGESTED]
)
def test_a_suggested_command_is_valid(where: str, words: list[str]) -> None:
    command: click.Command = main
    if words and any(words[0] in option.opts for option in main.params):  # a global flag, such as --debug
        words = words[1:]
    while isinstance(command, click.Group):
        name, *words = words or [""]
        assert name in command.commands, f"{where}: swarmbook has no command {name!r}"
        command = command.commands[name]
    if command.name in ("ssh", "scp"):  # the remaining words are a remote command
        return
    options = {option: each for each in command.params if isinstance(each, click.Option) for option in each.opts}
    takes_more = any(isinstance(each, click.Argument) and each.nargs == -1 for each in command.params)
    values = 0
    rest = iter(words)
    for word in rest:
        if re.match("--?[a-z]", word):
            option, _, _ = word.partition("=")
            if option == "--help":
                continue
            assert option in options, f"{where}: swarmbook {command.name} has no option {option}"
            if not options[option].is_flag and "=" not in word:
                value = next(rest, "")
                assert value, f"{where}: {option} of swarmbook {command.name} wants a value"
                # For restore, --to is a point in time.
                if option in ("--only", "--from", "--to") and command.name != "restore":
                    assert value in {*PHASES, "NN"} or value.startswith(_UNKNOWN), (
                        f"{where}: there is no notebook {value}"
                    )
            continue
        values += 1
    max_values = sum(isinstance(each, click.Argument) for each in command.params)
    assert takes_more or values <= max_values, f"{where}: swarmbook {command.name} does not take {words}"


def test_no_error_suggests_downloading_swarmbook_from_pypi() -> None:
    """swarmbook is not on PyPI, so the command would fail or install an unrelated package."""
    assert [where for where, text in suggestions() if re.search(r"pip install (--\S+ )*\W?swarmbook(?!-)", text)] == []
