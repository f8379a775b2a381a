"""Every command in the error catalogue, the help, the manual and the notebooks parses as printed."""

import ast
import os
import re
import shlex
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path
from types import SimpleNamespace

import click
import nbformat
import pytest
from click.testing import CliRunner

from swarmbook.base.catalog import catalog_entries
from swarmbook.cli import main, status
from tests.unit.source import nodes_of

ROOT = Path(__file__).resolve().parents[3]
#: Values for the placeholders that the parser validates.
VALUES = {"NN": "07", "WHAT": "database", "@{verify}": "--verify", "COMMAND": "run", "swarm.conf": os.devnull}


def texts() -> Iterator[tuple[str, str]]:
    """Yield each example and each piece of inline code, with its source."""
    prose = [(failure.name, f"{failure.means}\n{failure.fix}") for failure in catalog_entries()]
    for name, command in [("swarmbook", main), *main.commands.items()]:
        options = [each.help or "" for each in command.params if isinstance(each, click.Option)]
        prose.append((f"{name} --help", " ".join(" ".join([command.help or "", *options]).split())))
        yield f"{name} --help", (command.epilog or "").rpartition("\n")[2]
    prose += [(page.name, page.read_text("utf-8")) for page in [ROOT / "README.md", *ROOT.glob("docs/**/*.md")]]
    for file in [*ROOT.glob("notebooks/*.ipynb"), *ROOT.glob("notebooks/exercises/*.ipynb")]:
        prose += [(file.name, cell.source) for cell in nbformat.read(file, 4).cells if cell.cell_type == "markdown"]
        for cell in nbformat.read(file, 4).cells:
            yield from (
                (file.name, found[2]) for found in re.finditer(r"""terminal\(book, (['"])(.*)\1\)""", cell.source)
            )
    for source, text in prose:
        for block in re.findall(r"^ *```sh\n(.*?)^ *```", text, re.DOTALL | re.MULTILINE):
            yield from ((source, line) for line in block.replace("\\\n", "").splitlines())
        yield from ((source, code) for code in re.findall(r"`([^`\n]+)`", text))


def commands(text: str) -> Iterator[list[str]]:
    """Yield the arguments of each swarmbook command in a line of shell."""
    for found in re.finditer(r"""(?:^ *|&& |\$\()swarmbook ((?:'[^']*'|"(?:\\.|[^"\\])*"|[^)'"])*)""", text):
        words = takewhile(lambda word: word not in ("&&", "||", "|", ">"), shlex.split(found[1], comments=True))
        yield [VALUES.get(word, word) for word in words]
        yield from commands(found[1])


PRINTED = sorted({(source, shlex.join(words)) for source, text in texts() for words in commands(text)})


def parse(words: list[str]) -> None:
    """Parse a command line without running it. A bare command name only has to exist."""
    name, *rest = words
    assert name in main.commands
    if rest and rest != ["--help"]:
        main.commands[name].make_context(name, rest, parent=main.make_context("swarmbook", [name]))


def test_the_scan_finds_commands_in_every_kind_of_document() -> None:
    sources = {source for source, _ in PRINTED}
    assert {
        "README.md",
        "commands.md",
        "26_backup.ipynb",
        "nobody-serves",
        *(f"{name} --help" for name in main.commands),
    } <= sources
    assert list(commands("swarmbook init a && cd a && swarmbook run b > c  # d")) == [["init", "a"], ["run", "b"]]


@pytest.mark.parametrize(("source", "line"), PRINTED)
def test_a_printed_command_parses(source: str, line: str) -> None:
    parse(shlex.split(line))


def next_commands() -> Iterator[tuple[str, str]]:
    """Yield the commands in the ``next`` line of every error and alert, except those that contain a computed value."""
    package = ROOT / "swarmbook"
    rules = (package / "components" / "monitoring" / "rules.yaml").read_text(encoding="utf-8")
    rules = rules.replace("{{ $labels.purpose }}", "WHAT")
    lines = [("rules.yaml", re.sub("{{.*?}}", "sw1", line)) for line in re.findall(r'next: "(.*)"', rules)]
    for file in package.rglob("*.py"):
        for node in nodes_of(file):
            if isinstance(node, ast.keyword) and node.arg == "next":
                parts = node.value.values if isinstance(node.value, ast.JoinedStr) else [node.value]
                lines.append(
                    (
                        file.name,
                        "".join(
                            str(getattr(part, "value", "")) if isinstance(part, ast.Constant) else "\0"
                            for part in parts
                        ),
                    )
                )
    for source, line in lines:
        for command in re.findall(r"(?:^|[:;,] |and )swarmbook (.*?)(?:[;,]|\. | and |$)", line):
            if "\0" not in command and command.partition(" ")[0] in main.commands:
                yield source, command


def test_the_command_that_each_error_or_alert_suggests_can_be_parsed() -> None:
    found, wrong = sorted(set(next_commands())), []
    for source, line in found:
        name, *rest = (VALUES.get(word, word) for word in shlex.split(line))
        try:
            parse([name, *(rest or ["--"])])
        except click.UsageError as error:
            wrong.append(f"{source}: swarmbook {line}: {error.format_message()}")
    assert len(found) > 50 and not wrong, "\n".join(wrong)


@pytest.mark.parametrize("line", ["run PARAMS --form 03", "run PARAMS --from 77", "roll PARAMS", "status PARAMS sw1"])
def test_a_wrong_command_does_not_parse(line: str) -> None:
    with pytest.raises(click.UsageError):
        parse(line.split())


@pytest.mark.parametrize("name", sorted(main.commands))
def test_no_command_summary_is_truncated_in_an_80_column_terminal(name: str) -> None:
    listed = main.get_help(click.Context(main, terminal_width=78))
    assert f" {(main.commands[name].help or '').splitlines()[0]}\n" in f"{listed}\n"


@pytest.mark.parametrize(
    ("line", "cluster", "remote"),
    [
        ("sw1 df -h /var/lib/docker", None, "df -h /var/lib/docker"),
        ("sw1 ls -lh --help", None, "ls -lh --help"),
        ("sw1 -- df -h", None, "df -h"),
        ("--cluster lab sw1 df -h", "lab", "df -h"),
        ("sw1 df -h --cluster=lab", "lab", "df -h"),
        ("sw1 -- echo --cluster x -- y", None, "echo --cluster x -- y"),
        ("sw1", None, ""),
    ],
)
def test_ssh_passes_options_to_the_remote_command(
    line: str, cluster: str | None, remote: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    called: list[list[str]] = []
    nodes = [SimpleNamespace(name="sw1")]
    monkeypatch.setattr("swarmbook.cli.status.record_access", lambda *entry: None)
    monkeypatch.setattr(status, "select_cluster", lambda name, node: SimpleNamespace(ssh_config=name, nodes=nodes))
    monkeypatch.setattr(os, "execvp", lambda program, words: called.append(words))
    assert CliRunner().invoke(main, ["ssh", *line.split()]).exit_code == 0
    assert called == [["ssh", "-F", str(cluster), "sw1", *remote.split()]]


@pytest.mark.parametrize("line", ["-h", "sw1 --help", "--cluster lab sw1 -h", "-h sw1 df"])
def test_ssh_shows_its_own_help_before_the_remote_command(line: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # click caches the help option from a command's first context, and other tests create contexts without -h.
    monkeypatch.setattr(status.ssh, "_help_option", None)
    assert "Usage:" in CliRunner().invoke(main, ["ssh", *line.split()]).output
