"""Write to the terminal. It has few imports, so that it can report import errors."""

from __future__ import annotations

import click

from swarmbook.base.hints import with_file
from swarmbook.base.sanitize import plain


def say(text: str, *, err: bool = False, nl: bool = True) -> None:
    """Print a text: all that a command prints goes through here, since much of it is what hosts and records say.

    Args:
        text: Of any origin; nothing in it moves the cursor or sets a title.
        err: To standard error.
        nl: With a newline at its end.
    """
    context = click.get_current_context(silent=True)
    is_json = not err and context is not None and context.params.get("as_json")
    click.echo(plain(text if is_json else with_file(text)), err=err, nl=nl)
