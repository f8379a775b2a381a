"""Properties that all commands share."""

import io
import subprocess
import sys
from importlib import import_module

import click
import pytest

from swarmbook.cli import _MODULES, main
from swarmbook.model.results import StepRecord
from swarmbook.runner.console import Console

#: Commands without --json: their output is already machine-readable, or they are interactive.
MACHINE_READABLE = {"dashboard", "export", "schedule", "completion"}
INTERACTIVE = {"lab-hosts", "prometheus", "rehearse", "scp", "ssh", "tunnel"}


@pytest.mark.parametrize("name", sorted(main.commands.keys() - MACHINE_READABLE - INTERACTIVE))
def test_every_command_has_a_json_option(name: str) -> None:
    assert "--json" in {option for each in main.commands[name].params for option in each.opts}


def test_the_result_line_of_a_step_fits_a_narrow_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "60")
    stream = io.StringIO()
    step = StepRecord(
        "06", "create_overlay", "Test it with full-size packets, all at once", "completed", 3, 1, seconds=2.9
    )
    Console(stream, tty=True).step_finished(step)
    assert max(map(len, stream.getvalue().splitlines())) <= 60 and "06 Test it with" in stream.getvalue()


@pytest.mark.parametrize("name", sorted(main.commands))
def test_help_has_a_summary_and_an_example_and_fits_a_narrow_terminal(name: str) -> None:
    command = main.commands[name]
    context = click.Context(command, info_name=f"swarmbook {name}", terminal_width=60)
    text = command.get_help(context)
    assert command.help and "Example:" in text
    before, _, _ = text.partition("Example:")  # examples are not wrapped, so that they can be copied
    assert max(map(len, before.splitlines())) <= 60, text


@pytest.mark.slow
def test_commands_are_loaded_lazily_from_their_declared_modules() -> None:
    for module, names in _MODULES.items():
        found = vars(import_module(f"swarmbook.cli.{module}")).values()
        own = {each.name for each in found if isinstance(each, click.Command)}
        assert own == set(names), module
    script = "import sys, swarmbook.cli as c; c.main.commands['ssh']; print([m for m in sys.modules if m.startswith('swarmbook.phases')])"
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"
