"""What holds for every command."""

from __future__ import annotations

import io
import subprocess
import sys
from importlib import import_module

import click
import pytest

from swarmbook.cli import _MODULES, main
from swarmbook.model.results import StepRecord
from swarmbook.runner.console import Console

#: Commands whose output is for a program as it is, or that hand the terminal over.
FOR_PROGRAMS = {"dashboard", "export", "schedule", "completion"}
HAND_OVER = {"lab-hosts", "prometheus", "rehearse", "scp", "ssh", "tunnel"}


@pytest.mark.parametrize("name", sorted(main.commands.keys() - FOR_PROGRAMS - HAND_OVER))
def test_a_program_can_read_what_it_prints(name: str) -> None:
    assert "--json" in {option for each in main.commands[name].params for option in each.opts}


def test_a_step_fits_a_narrow_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "60")
    stream = io.StringIO()
    step = StepRecord(
        "06", "create_overlay", "Test it with full-size packets, all at once", "completed", 3, 1, seconds=2.9
    )
    Console(stream, tty=True).step_finished(step)
    assert max(map(len, stream.getvalue().splitlines())) <= 60 and "06 Test it with" in stream.getvalue()


@pytest.mark.parametrize("name", sorted(main.commands))
def test_its_help_has_a_summary_and_an_example_and_fits_a_narrow_terminal(name: str) -> None:
    command = main.commands[name]
    context = click.Context(command, info_name=f"swarmbook {name}", terminal_width=60)
    text = command.get_help(context)
    assert command.help and "Example:" in text
    before, _, _ = text.partition("Example:")  # which is typed, and so never wrapped
    assert max(map(len, before.splitlines())) <= 60, text


def test_each_command_stands_where_its_module_is_looked_for_and_no_other_is_imported() -> None:
    for room, names in _MODULES.items():
        found = vars(import_module(f"swarmbook.cli.{room}")).values()
        own = {each.name for each in found if isinstance(each, click.Command)}
        assert own == set(names), room
    asked = "import sys, swarmbook.cli as c; c.main.commands['ssh']; print([m for m in sys.modules if m.startswith('swarmbook.phases')])"
    done = subprocess.run([sys.executable, "-c", asked], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"
