"""The confirmation prompt in interactive notebooks."""

import sys
from collections.abc import Callable, Sequence
from typing import Any

lazy import ipywidgets as w

from swarmbook.base.markup import join_markup, tag
from swarmbook.base.secrets import mask
from swarmbook.base.text import format_count
from swarmbook.model.rundir import RunFolder


def is_interactive_kernel() -> bool:
    """Tell whether this process is a Jupyter kernel that is not part of a headless run.

    A user may then be present to respond to widgets.
    """
    if RunFolder.of_this_process() is not None:
        return False
    return hasattr(running_shell(), "kernel")


def running_shell() -> Any:
    """Return the IPython shell that runs this code, or None. A script does not pay for importing IPython."""
    ipython = sys.modules.get("IPython")
    return ipython.get_ipython() if ipython else None


def confirm_box(word: str, things: Sequence[str], on_confirm: Callable[[], None]) -> Any:
    """Build a widget that lists the changes and asks for the confirmation word.

    Args:
        word: The confirmation, such as ORDER, DESTROY or CANCEL.
        things: The changes, one line each.
        on_confirm: Called once, when the word has been typed and the button pressed.

    Returns:
        The widget, with the attributes ``word``, ``button`` and ``status``.
    """
    heading = "Confirm this order" if word == "ORDER" else "Confirm these permanent changes"
    rows = join_markup(tag("li", mask(thing)) for thing in things)
    field = w.Text(placeholder=f"type {word}", description="Confirm:", continuous_update=True)
    button = w.Button(
        description=word.capitalize(),
        disabled=True,
        button_style="" if word == "ORDER" else "danger",
        tooltip=f"Confirm {format_count(len(things), 'change')}",
    )
    status = w.HTML(f"Type {word} and press the button; then run the cell again.")

    def on_input(change: Any) -> None:
        button.disabled = change["new"] != word

    def on_click(_: Any) -> None:
        if field.value == word and not field.disabled:
            field.disabled = button.disabled = True
            status.value = f"✔ {word} confirmed. Run the cell again. The confirmation is valid once, and only for the changes listed here."
            on_confirm()

    field.observe(on_input, "value")
    button.on_click(on_click)
    box = w.VBox([w.HTML(tag("b", f"{heading}:") + tag("ul", rows)), w.HBox([field, button]), status])
    box.word = field
    box.button = button
    box.status = status
    return box
