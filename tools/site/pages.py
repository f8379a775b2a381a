"""The pages of the site: those of the repository, in its own layout, so that their links hold here as they do there."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import click

from swarmbook.cli import main as command
from swarmbook.record.notebook_page import outputs_html
from swarmbook.record.notebooks import PARAMETER_TAGS, read_notebook
from tools.site.executed import executed
from tools.site.run_page import place, run_page

ROOT = Path(__file__).resolve().parents[2]
OWN = Path(__file__).parent / "theme"
#: What readers of the library import: for a notebook, a phase, a provider, a program that reads records.
MODULES = (
    "swarmbook.api.functions", "swarmbook.api.results",
    "swarmbook.notebook", "swarmbook.book.book", "swarmbook.book.step", "swarmbook.book.result", "swarmbook.model.change",
    "swarmbook.model.checks", "swarmbook.model.record", "swarmbook.record.reader", "swarmbook.record.audit", "swarmbook.model.node",
    "swarmbook.providers.base", "swarmbook.base.errors", "swarmbook.base.wait", "swarmbook.testing.provider",
)  # fmt: skip


def stage(folder: Path, runs: Sequence[Path]) -> None:
    """Lay out the pages for Sphinx; what has not changed stays untouched, so that it need not be read again.

    Args:
        folder: Where to.
        runs: The runs whose notebooks are shown.
    """
    wanted = {folder / name: data for name, data in _pages(runs)}
    for path in [path for path in folder.rglob("*") if path.is_file() and path not in wanted]:
        path.unlink()
    for path, data in wanted.items():
        if not path.exists() or path.read_bytes() != data:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(data)


def _pages(runs: Sequence[Path]) -> Iterator[tuple[str, bytes]]:
    for pattern in ("*.md", "docs/**/*", "params/*.yaml", "LICENSE"):
        for path in sorted(ROOT.glob(pattern)):
            if path.is_file():
                data = path.read_bytes()
                yield str(path.relative_to(ROOT)), _page(data.decode()).encode() if path.suffix == ".md" else data
    for path in sorted(OWN.glob("*.md")):
        yield path.name, path.read_bytes()
    yield "cast.html", _cast((ROOT / "docs" / "run.cast").read_bytes()).encode()
    yield "run.md", run_page(runs).encode()
    for path in sorted((ROOT / "notebooks").glob("*.ipynb")):
        yield f"notebooks/{path.name}", notebook(path, runs).encode()
    for path in sorted([*ROOT.glob("notebooks/exercises/*.ipynb"), *ROOT.glob("examples/*.ipynb")]):
        yield str(path.relative_to(ROOT)), notebook(path, ()).encode()
    yield "reference/commands.md", _commands().encode()
    yield "reference/api.md", _api().encode()


def _cast(recorded: bytes) -> str:
    """Return the player with a recorded terminal in it: a page that is opened as a file may fetch none."""
    source = f"data:text/plain;base64,{base64.b64encode(recorded).decode()}"
    options = "{idleTimeLimit: 1, speed: 2, fit: 'width', poster: 'npt:1:30', terminalFontFamily: 'monospace'}"
    return (
        '<link rel="stylesheet" href="_static/asciinema-player.css"><script src="_static/asciinema-player.min.js"></script>'
        f'<div id="cast"></div><script>AsciinemaPlayer.create("{source}", document.getElementById("cast"), {options})</script>\n'
    )


def _page(text: str) -> str:
    """Let a page name its places as Sphinx knows them, not by ``<a id>``; the list of decisions also leads the way to them."""
    if text.startswith("# Decisions\n"):
        text += "\n```{toctree}\n:hidden:\n:glob:\n\n[a-z]*\n```\n"
    if re.match(r"# Decision \d+\n", text):  # a pointer from an old address, which the navigation leaves out
        text = f"---\norphan: true\n---\n{text}"
    return re.sub(r'^<a id="([^"]+)"></a>$', r"(\1)=", text, flags=re.MULTILINE)


# -- notebooks ---------------------------------------------------------------------------------------------------------


def notebook(path: Path, runs: Sequence[Path]) -> str:
    """Render a notebook as Markdown: as a run has executed it, or as it is.

    Args:
        path: The notebook.
        runs: The runs' folders.
    """
    run, done = executed(runs, path.name) or (None, None)
    parts = []
    for cell in (done or read_notebook(path)).cells:
        if cell.cell_type == "markdown":
            parts.append(cell.source)
        elif cell.cell_type == "code" and cell.source.strip():
            parts.append(_code(cell))
        if len(parts) == 1 and runs:
            parts.append(_said_of(run, path.name))
    return "\n\n".join(parts) + "\n"


def _said_of(run: Path | None, name: str) -> str:
    if run is None:
        return "```{note}\nThis notebook is shown without results, because the [recorded runs](../run.md) did not include it.\n```"
    at = f"../{place(run)}"
    files = f'<a href="{at}/report.html">the report</a> and <a href="{at}/{name}">the notebook itself</a>'
    return f"```{{note}}\nThe results on this page come from [a real run](../run.md) on {run.name[:10]}. See also {files}.\n```"


def _code(cell: Mapping[str, object]) -> str:
    tags = set(cell["metadata"].get("tags", []))  # type: ignore[attr-defined]
    source = _fenced("python", str(cell["source"]))
    if tags & set(PARAMETER_TAGS):
        name = "Parameters" if "parameters" in tags else "Parameters of this run"
        source = f"<details><summary>{name}</summary>\n\n{source}\n\n</details>"
    shown = outputs_html(cell.get("outputs") or ())  # type: ignore[arg-type]
    return f"{source}\n\n{_fenced('{raw} html', f'<div class=shown>{shown}</div>')}" if shown else source


def _fenced(kind: str, text: str) -> str:
    """Fence a text off by more backticks than it holds."""
    fence = "`" * max(3, *(len(ticks) + 1 for ticks in re.findall("`+", text)), 3)
    return f"{fence}{kind}\n{text}\n{fence}"


# -- reference ---------------------------------------------------------------------------------------------------------


def _commands() -> str:
    """Render what each command says of itself."""
    context = click.Context(command, info_name="swarmbook")
    parts = ["# Command options", "This page shows the output of `swarmbook COMMAND --help` for every command."]
    for name in command.list_commands(context):
        found = command.get_command(context, name)
        if found is not None and not found.hidden:
            said = found.get_help(
                click.Context(found, info_name=name, parent=context, max_content_width=100, terminal_width=100)
            )
            parts += [f"## {name}", _fenced("text", said)]
    return "\n\n".join(parts) + "\n"


def _api() -> str:
    """Render the page that Sphinx fills from the docstrings."""
    head = "# Python modules\n\nThese modules define the names of the Python API."
    return (
        "\n\n".join(
            [head, *(f"## {name}\n\n```{{eval-rst}}\n.. automodule:: {name}\n   :members:\n```" for name in MODULES)]
        )
        + "\n"
    )
