"""The commands, parameters and example code in the manual match the product."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
import yaml

from swarmbook.cli import main
from swarmbook.params import Params

ROOT = Path(__file__).resolve().parents[3]
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
_BLOCK = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)


def blocks(page: Path, language: str) -> list[str]:
    return [text for kind, text in _BLOCK.findall(page.read_text()) if kind == language]


def commands(page: Path) -> Iterator[list[str]]:
    """Yield the arguments of each line of a shell block that starts with `swarmbook`."""
    for block in blocks(page, "sh"):
        for line in block.replace("\\\n", " ").splitlines():
            if line.startswith("swarmbook "):
                words = shlex.split(line, comments=True)[1:]
                yield words[: next((at for at, word in enumerate(words) if word in ("|", "||", "&&", ">")), None)]


def parse(words: list[str]) -> None:
    """Parse a command line without running it or reading the files that it names."""
    if words[0].startswith("-"):
        return
    command = main.get_command(click.Context(main), words[0])
    if command is None:
        raise click.UsageError(f"no such command: {words[0]}")
    context = click.Context(command, **command.context_settings)
    values, extra, _ = command.make_parser(context).parse_args(words[1:])
    if extra:
        raise click.UsageError(f"extra arguments: {extra}")
    for parameter in command.params:
        value = values.get(parameter.name or "")
        if parameter.required and not isinstance(value, (str, tuple, list)):
            raise click.UsageError(f"missing: {parameter.name}")
        if isinstance(parameter.type, click.Choice) and isinstance(value, str):
            parameter.type.convert(value, parameter, context)


@pytest.mark.parametrize(
    "line", ["launch", "run params/lab.yaml --from 09", "run params/lab.yaml --fast", "status", "status a.yaml b.yaml"]
)
def test_a_wrong_command_is_detected(line: str) -> None:
    with pytest.raises(click.UsageError):
        parse(line.split())


def test_every_command_in_the_manual_parses() -> None:
    found = [(page, words) for page in PAGES for words in commands(page)]
    wrong = []
    for page, words in found:
        try:
            parse(words)
        except click.UsageError as error:
            wrong.append(f"{page.name}: swarmbook {shlex.join(words)}: {error}")
    assert len(found) > 50 and wrong == []


def test_yaml_examples_use_existing_parameters() -> None:
    names = {name for page in PAGES for block in blocks(page, "yaml") for name in yaml.safe_load(block)}
    assert "standby_of" in names and names - set(Params.model_fields) == set()


def test_every_decision_that_the_code_cites_has_a_heading() -> None:
    pages = "\n".join(page.read_text() for page in (ROOT / "docs" / "decisions").glob("*.md"))
    headings = re.findall(r"^## (\d{4}) ", pages, re.MULTILINE)
    sources = [path for pattern in ("*.py", "*.yaml") for path in (ROOT / "swarmbook").rglob(pattern)]
    cited = {number for path in sources for number in re.findall(r"decision (\d{4})", path.read_text())}
    assert len(headings) == len(set(headings)) and cited and cited - set(headings) == set()
