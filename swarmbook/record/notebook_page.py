"""Render an executed notebook as a self-contained HTML page."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from markdown_it import MarkdownIt
from markdown_it.token import Token

from swarmbook.base.files import write_atomic
from swarmbook.base.markup import Markup, joined, tag
from swarmbook.base.secrets import mask
from swarmbook.model import states
from swarmbook.record.notebooks import PARAMETER_TAGS, read_executed
from swarmbook.record.page import folded, framed, mark, muted, span

_COLOURS = re.compile(r"\x1b\[[0-9;]*m")


def outputs_html(outputs: Sequence[Mapping[str, Any]]) -> Markup:
    """Return what a cell showed.

    Args:
        outputs: The cell's outputs, as the notebook has them.
    """
    return joined(filter(None, map(_output, outputs)), "\n")


def _output(output: Mapping[str, Any]) -> Markup:
    if output["output_type"] == "error":
        said = "\n".join(output["traceback"]) or f"{output['ename']}: {output['evalue']}"
        return tag("pre", _COLOURS.sub("", said), class_="error")
    if output["output_type"] == "stream":
        return tag("pre", _COLOURS.sub("", _text(output["text"])))
    data = output["data"]
    if "text/html" in data:
        # Our own steps write this HTML, and escape in it what hosts say.
        return tag("div", Markup(_text(data["text/html"])), class_="output")
    words = _text(data.get("text/plain", ""))
    return tag("pre", words) if words.strip() else Markup("")  # a line that said how far a step was is gone at its end


def _text(value: str | Sequence[str]) -> str:
    return value if isinstance(value, str) else "".join(value)


def notebook_html(notebook: Any, title: str, there: Callable[[str], bool] = lambda name: False) -> str:
    """Return an executed notebook as one page.

    Args:
        notebook: The notebook.
        title: Of the page.
        there: Whether a file of this name lies beside the page. What leads elsewhere in the book is no link here.
    """
    markdown = MarkdownIt("commonmark", {"html": False}).enable("table")
    parts = [tag("p", tag("a", "Run report", href="report.html"))] if there("report.html") else []
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            tokens = markdown.parse(cell.source)
            for token in tokens:
                _lead(token.children or (), there)
            parts.append(Markup(markdown.renderer.render(tokens, markdown.options, {})))
        elif cell.cell_type == "code" and cell.source.strip():
            parts.append(_code(cell))
    return mask(framed(title, tag("main", joined(parts, "\n")), pictures=True))


def _code(cell: Any) -> Markup:
    source, tags = tag("pre", tag("code", cell.source)), cell.metadata.get("tags", [])
    if set(tags) & set(PARAMETER_TAGS):
        return folded("Parameters" if "parameters" in tags else "Parameters of this run", "", source)
    done = cell.metadata.get("papermill", {})
    status = str(done.get("status") or states.NOT_RUN)
    ran = (mark(status), f" {span(float(done['duration']))}" if done.get("duration") else "")
    return joined((source, muted(joined(ran)), outputs_html(cell.outputs)), "\n")


def _lead(tokens: Sequence[Token], there: Callable[[str], bool]) -> None:
    """Lead links to notebooks to their pages, and take out those that lead to nothing from here."""
    inside = False
    for token in tokens:
        if token.type == "link_open":
            target = str(token.attrs["href"])
            page = re.sub(r"\.ipynb$", ".html", target)
            inside = not (re.match(r"https?:|#", target) or there(target))
            token.attrs = {} if inside else {"href": page}
        if token.type in ("link_open", "link_close") and inside:
            token.tag = "span"


def write_notebooks(folder: Path) -> list[Path]:
    """Write a page beside each notebook that a run has saved.

    Args:
        folder: The run's folder, not sealed yet.

    Raises:
        OSError: One cannot be written.
    """
    files = {path.name: path for path in sorted(folder.glob("*.ipynb"))}
    written = []
    for name, path in files.items():
        if (notebook := read_executed(path)) is not None:
            page = path.with_suffix(".html")
            write_atomic(page, notebook_html(notebook, name, lambda target: target in files or target == "report.html"))
            written.append(page)
    return written
