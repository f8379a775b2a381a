"""Write to the terminal. This module has few imports, so that it still works when other imports fail."""

import sys

import click

from swarmbook.base.hints import insert_params_file, insert_program
from swarmbook.base.sanitize import sanitize_text


def say(text: str, *, err: bool = False, nl: bool = True) -> None:
    """Print sanitized text. All command output goes through here, because much of it comes from hosts and records.

    ``err`` prints to standard error, and ``nl`` appends a newline.
    """
    context = click.get_current_context(silent=True)
    is_json = not err and context is not None and context.params.get("as_json")
    if not is_json:
        text = insert_program(insert_params_file(text))
    click.echo(sanitize_text(text), err=err, nl=nl)


def write_data(data: bytes) -> None:
    """Write data unchanged to a pipe or a file, but sanitized to a terminal."""
    click.echo(sanitize_text(data.decode(errors="replace")) if sys.stdout.isatty() else data, nl=False)
