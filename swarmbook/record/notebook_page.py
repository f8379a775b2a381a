"""Render an executed notebook as a self-contained HTML page."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from markdown_it import MarkdownIt
from markdown_it.token import Token

from swarmbook.base.files import write_atomic
from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.secrets import mask
from swarmbook.model import states
from swarmbook.record.notebooks import PARAMETER_TAGS, read_executed_notebook
from swarmbook.record.page import collapsible, format_duration, html_page, muted, status_badge

_COLOUR_SEQUENCE = re.compile(r"\x1b\[[0-9;]*m")


def outputs_html(outputs: Sequence[Mapping[str, Any]]) -> Markup:
    """Render a cell's outputs."""
    return join_markup(filter(None, map(_output_html, outputs)), "\n")


def _output_html(output: Mapping[str, Any]) -> Markup:
    if output["output_type"] == "error":
        message = "\n".join(output["traceback"]) or f"{output['ename']}: {output['evalue']}"
        return tag("pre", _COLOUR_SEQUENCE.sub("", message), class_="error")
    if output["output_type"] == "stream":
        return tag("pre", _COLOUR_SEQUENCE.sub("", _joined_text(output["text"])))
    data = output["data"]
    if "text/html" in data:
        # This HTML is safe to embed, because swarmbook's steps generate it and escape all host output.
        return tag("div", Markup(_joined_text(data["text/html"])), class_="output")
    text = _joined_text(data.get("text/plain", ""))
    # Skip blank output, such as the progress line of a finished step.
    return tag("pre", text) if text.strip() else Markup("")


def _joined_text(value: str | Sequence[str]) -> str:
    return value if isinstance(value, str) else "".join(value)


def notebook_html(notebook: Any, title: str, exists: Callable[[str], bool] = lambda name: False) -> str:
    """Render an executed notebook as one page.

    ``exists`` tells whether a file of a given name is next to the page. Links to other local files become plain text.
    """
    markdown = MarkdownIt("commonmark", {"html": False}).enable("table")
    parts = [tag("p", tag("a", "Run report", href="report.html"))] if exists("report.html") else []
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            tokens = markdown.parse(cell.source)
            for token in tokens:
                _rewrite_links(token.children or (), exists)
            parts.append(Markup(markdown.renderer.render(tokens, markdown.options, {})))
        elif cell.cell_type == "code" and cell.source.strip():
            parts.append(_code_cell_html(cell))
    return mask(html_page(title, tag("main", join_markup(parts, "\n")), pictures=True))


def _code_cell_html(cell: Any) -> Markup:
    source = tag("pre", tag("code", cell.source))
    tags = cell.metadata.get("tags", [])
    if set(tags) & set(PARAMETER_TAGS):
        return collapsible("Parameters" if "parameters" in tags else "Parameters of this run", "", source)
    metadata = cell.metadata.get("papermill", {})
    status = str(metadata.get("status") or states.NOT_RUN)
    badge = (
        status_badge(status),
        f" {format_duration(float(metadata['duration']))}" if metadata.get("duration") else "",
    )
    return join_markup((source, muted(join_markup(badge)), outputs_html(cell.outputs)), "\n")


def _rewrite_links(tokens: Sequence[Token], exists: Callable[[str], bool]) -> None:
    """Replace ``.ipynb`` with ``.html`` in links, and disable links to local files that are not next to the page."""
    is_dead = False
    for token in tokens:
        if token.type == "link_open":
            target = str(token.attrs["href"])
            page = re.sub(r"\.ipynb$", ".html", target)
            is_dead = not (re.match(r"https?:|#", target) or exists(target))
            token.attrs = {} if is_dead else {"href": page}
        if token.type in ("link_open", "link_close") and is_dead:
            token.tag = "span"


def write_notebooks(folder: Path) -> list[Path]:
    """Write an HTML page next to each notebook in a run's folder, which must not be sealed yet."""
    files = {path.name: path for path in sorted(folder.glob("*.ipynb"))}
    written = []
    for name, path in files.items():
        if (notebook := read_executed_notebook(path)) is not None:
            page = path.with_suffix(".html")
            write_atomic(page, notebook_html(notebook, name, lambda target: target in files or target == "report.html"))
            written.append(page)
    return written
