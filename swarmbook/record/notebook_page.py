"""Render an executed notebook as a self-contained HTML page."""

import itertools
import json
import re
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any
from urllib.parse import quote

from swarmbook.base.files import write_atomic
from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.secrets import mask
from swarmbook.record.manifest import without_viewer_files
from swarmbook.record.notebooks import PARAMETER_TAGS, read_executed_notebook, recorded_step
from swarmbook.record.page import collapsible, format_duration, html_page, muted, step_badge
from swarmbook.record.rich_text import clean_html, image_type, image_url, latex_html, markdown_html

_TERMINAL_SEQUENCE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
_ACTIVE_ELEMENT = re.compile(r"<(script|iframe|object|embed|video|audio)\b", re.IGNORECASE)
#: The media types of widgets, Plotly, Vega and other outputs that only Jupyter can show.
_INTERACTIVE_TYPE = re.compile(r"application/(javascript|pdf|geo\+json|vnd\.(?!swarmbook|dataresource))")


def outputs_html(outputs: Sequence[Mapping[str, Any]], notebook: str = "") -> Markup:
    """Render a cell's outputs. ``notebook`` is the file to link to for outputs that need scripts."""
    parts = []
    for stream, group in itertools.groupby(outputs, key=lambda output: output.get("name")):
        if stream:
            parts.append(tag("pre", _terminal_text("".join(_joined_text(output["text"]) for output in group))))
        else:
            parts += [_output_html(output, notebook) for output in group]
    return join_markup(filter(None, parts), "\n")


def _terminal_text(text: str) -> str:
    """Remove colours, and keep only the last state of a line that a progress bar has redrawn."""
    lines = _TERMINAL_SEQUENCE.sub("", text).split("\n")
    return "\n".join(line.rstrip("\r").rpartition("\r")[2] for line in lines)


def _output_html(output: Mapping[str, Any], notebook: str) -> Markup:
    """Render the richest form of an output that needs no script."""
    if output["output_type"] == "error":
        message = "\n".join(output["traceback"]) or f"{output['ename']}: {output['evalue']}"
        return tag("pre", _terminal_text(message), class_="error")
    data = output["data"]
    html = _joined_text(data.get("text/html", ""))
    if html and not _ACTIVE_ELEMENT.search(html):
        return tag("div", clean_html(html), class_="output")
    if "text/markdown" in data:
        return tag("div", markdown_html(_joined_text(data["text/markdown"])), class_="output")
    if "text/latex" in data:
        return tag("div", latex_html(_joined_text(data["text/latex"])), class_="output")
    text = _terminal_text(_joined_text(data.get("text/plain", "")))
    if kind := image_type(data):
        size = output.get("metadata", {}).get(kind, {})
        image = tag("img", src=image_url(data), alt=text, width=size.get("width"), class_="figure")
        return tag("div", image, class_="output")
    if html or any(map(_INTERACTIVE_TYPE.match, data)):
        link = tag("a", notebook, href=quote(notebook)) if notebook else "the notebook"
        note = muted(join_markup(("This output is interactive. To see it, open ", link, " in Jupyter.")))
        return tag("div", clean_html(html), note, class_="output")
    if "application/json" in data:
        return tag("pre", json.dumps(data["application/json"], indent=2, ensure_ascii=False))
    # Skip blank output, such as the progress line of a finished step.
    return tag("pre", text) if text.strip() else Markup("")


def _joined_text(value: str | Sequence[str]) -> str:
    return value if isinstance(value, str) else "".join(value)


def notebook_html(notebook: Any, title: str, exists: Callable[[str], bool] = lambda name: False) -> str:
    """Render an executed notebook as one page.

    ``exists`` tells whether a file of a given name is next to the page. Links to other local files become plain text.
    """
    file = title if exists(title) else ""
    parts = [tag("p", tag("a", "Run report", href="report.html"))] if exists("report.html") else []
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            parts.append(markdown_html(cell.source, exists, cell.get("attachments")))
        elif cell.cell_type == "code" and cell.source.strip():
            parts.append(_code_cell_html(cell, file))
    return mask(html_page(title, tag("main", join_markup(parts, "\n")), pictures=True))


def _code_cell_html(cell: Any, file: str) -> Markup:
    source = tag("pre", tag("code", cell.source))
    tags = cell.metadata.get("tags", [])
    if set(tags) & set(PARAMETER_TAGS):
        return collapsible("Parameters" if "parameters" in tags else "Parameters of this run", "", source)
    metadata = cell.metadata.get("papermill", {})
    badge = (
        step_badge(recorded_step(cell, number="", chapter="", title="")),
        f" {format_duration(float(metadata['duration']))}" if metadata.get("duration") else "",
    )
    return join_markup((source, muted(join_markup(badge)), outputs_html(cell.outputs, file)), "\n")


def write_notebooks(folder: Path) -> list[Path]:
    """Write an HTML page next to each notebook in a run's folder, which must not be sealed yet."""
    files = {path.name: path for path in without_viewer_files(folder, folder.glob("*.ipynb"))}
    written = []
    for name, path in files.items():
        if (notebook := read_executed_notebook(path)) is not None:
            page = path.with_suffix(".html")
            write_atomic(page, notebook_html(notebook, name, lambda target: target in files or target == "report.html"))
            written.append(page)
    return written
