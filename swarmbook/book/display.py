"""Display output in the running notebook."""

from typing import Any

lazy from IPython.display import display as show

from swarmbook.base.markup import tag
from swarmbook.base.secrets import mask
from swarmbook.render.drawing import as_image
from swarmbook.render.widgets import running_shell

_WIDGET_HINT = "This form needs a running kernel. If you have reopened the notebook, run its cells again."


def show_picture(svg: str, words: str) -> None:
    """Show an SVG picture as a separate output above a step's table. ``words`` is the plain-text fallback."""
    display({"text/html": as_image(mask(svg)), "text/plain": mask(words)}, raw=True)


def display(value: Any, **options: bool) -> None:
    """Show an object with IPython's ``display``. Outside IPython, do nothing."""
    if running_shell() is None:
        return
    # A widget lives in its kernel. In a reopened notebook, JupyterLab shows "model not found" in its place.
    if hasattr(value, "model_id"):
        show({"text/html": tag("small", _WIDGET_HINT), "text/plain": _WIDGET_HINT}, raw=True)
    show(value, **options)


class LivePicture:
    """A picture in a notebook cell that is updated in place. Outside a notebook, nothing is shown."""

    def __init__(self) -> None:
        self._handle: Any = None

    def show(self, svg: str, words: str) -> None:
        """Replace the picture. ``words`` is the plain-text fallback."""
        if running_shell() is None:
            return
        data = {"text/html": as_image(mask(svg)), "text/plain": mask(words)}
        if self._handle is None:
            self._handle = show(data, raw=True, display_id=True)
        else:
            self._handle.update(data, raw=True)
