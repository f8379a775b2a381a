"""Generate the site's pages. They keep the repository's layout, so relative links also work on the site."""

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import click

from swarmbook.cli import main as command
from swarmbook.record.notebook_page import outputs_html
from swarmbook.record.notebooks import PARAMETER_TAGS, read_notebook
from tools.site.executed import find_executed_notebook
from tools.site.run_page import run_page, site_path

ROOT = Path(__file__).resolve().parents[2]
THEME = Path(__file__).parent / "theme"
#: The modules that users import to write a notebook, a phase, a provider or a program that reads records.
MODULES = (
    "swarmbook.provision", "swarmbook.swarm", "swarmbook.consul", "swarmbook.galera",
    "swarmbook.book.command_step", "swarmbook.book.file_step",
    "swarmbook.api.functions", "swarmbook.api.results",
    "swarmbook.notebook", "swarmbook.book.book", "swarmbook.book.step", "swarmbook.book.result", "swarmbook.model.change",
    "swarmbook.model.checks", "swarmbook.model.record", "swarmbook.record.reader", "swarmbook.record.audit", "swarmbook.model.node",
    "swarmbook.providers.base", "swarmbook.base.errors", "swarmbook.base.wait", "swarmbook.testing.provider",
)  # fmt: skip


def stage_pages(folder: Path, runs: Sequence[Path]) -> None:
    """Write the pages for Sphinx into ``folder``. Unchanged files are left untouched, so that Sphinx skips them."""
    contents = {folder / name: data for name, data in _pages(runs)}
    for path in [path for path in folder.rglob("*") if path.is_file() and path not in contents]:
        path.unlink()
    for path, data in contents.items():
        if not path.exists() or path.read_bytes() != data:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(data)


def _pages(runs: Sequence[Path]) -> Iterator[tuple[str, bytes]]:
    for pattern in ("*.md", "docs/**/*", "params/*.yaml", "LICENSE"):
        for path in sorted(ROOT.glob(pattern)):
            if path.is_file():
                data = path.read_bytes()
                yield (
                    str(path.relative_to(ROOT)),
                    _convert_markdown(data.decode()).encode() if path.suffix == ".md" else data,
                )
    for path in sorted(THEME.glob("*.md")):
        yield path.name, path.read_bytes()
    yield "cast.html", _render_player((ROOT / "docs" / "run.cast").read_bytes()).encode()
    yield "run.md", run_page(runs).encode()
    for path in sorted((ROOT / "notebooks").glob("*.ipynb")):
        yield f"notebooks/{path.name}", notebook(path, runs).encode()
    for path in sorted([*ROOT.glob("notebooks/exercises/*.ipynb"), *ROOT.glob("examples/*.ipynb")]):
        yield str(path.relative_to(ROOT)), notebook(path, ()).encode()
    yield "reference/commands.md", _render_command_reference().encode()
    yield "reference/api.md", _render_api_reference().encode()


def _render_player(recorded: bytes) -> str:
    """Render the player with the recording embedded, because a page opened as a local file cannot fetch it."""
    source = f"data:text/plain;base64,{base64.b64encode(recorded).decode()}"
    options = "{idleTimeLimit: 1, speed: 2, fit: 'width', poster: 'npt:1:30', terminalFontFamily: 'monospace'}"
    return (
        '<link rel="stylesheet" href="_static/asciinema-player.css"><script src="_static/asciinema-player.min.js"></script>'
        f'<div id="cast"></div><script>AsciinemaPlayer.create("{source}", document.getElementById("cast"), {options})</script>\n'
    )


def _convert_markdown(text: str) -> str:
    """Convert ``<a id>`` anchors to Sphinx targets, and add the navigation to the decisions and the example."""
    if text.startswith("# Decisions\n"):
        text += "\n```{toctree}\n:hidden:\n:glob:\n\n[a-z]*\n```\n"
    if text.startswith("# An executed example\n"):
        text += "\n```{toctree}\n:glob:\n:maxdepth: 1\n\n[0-9]*\nreport\n```\n"
    # On GitHub, a link to the example's directory shows the files and the index.
    text = re.sub(r"\]\(((?:docs/)?example)/\)", r"](\1/README.md)", text)
    return re.sub(r'^<a id="([^"]+)"></a>$', r"(\1)=", text, flags=re.MULTILINE)


# -- notebooks ---------------------------------------------------------------------------------------------------------


def notebook(path: Path, runs: Sequence[Path]) -> str:
    """Render a notebook as Markdown, with the results from the first run that executed it."""
    run, saved = find_executed_notebook(runs, path.name) or (None, None)
    parts = []
    for cell in (saved or read_notebook(path)).cells:
        if cell.cell_type == "markdown":
            parts.append(cell.source)
        elif cell.cell_type == "code" and cell.source.strip():
            parts.append(_render_code_cell(cell))
        if len(parts) == 1 and runs:
            parts.append(_source_note(run, path.name))
    return "\n\n".join(parts) + "\n"


def _source_note(run: Path | None, name: str) -> str:
    if run is None:
        return "```{note}\nThis notebook is shown without results, because the [recorded runs](../run.md) did not include it.\n```"
    location = f"../{site_path(run)}"
    files = f'<a href="{location}/report.html">the report</a> and <a href="{location}/{name}">the notebook itself</a>'
    return f"```{{note}}\nThe results on this page come from [a real run](../run.md) on {run.name[:10]}. See also {files}.\n```"


def _render_code_cell(cell: Mapping[str, object]) -> str:
    tags = set(cell["metadata"].get("tags", []))  # type: ignore[attr-defined]
    source = _fenced("python", str(cell["source"]))
    if tags & set(PARAMETER_TAGS):
        name = "Parameters" if "parameters" in tags else "Parameters of this run"
        source = f"<details><summary>{name}</summary>\n\n{source}\n\n</details>"
    shown = outputs_html(cell.get("outputs") or ())  # type: ignore[arg-type]
    return f"{source}\n\n{_fenced('{raw} html', f'<div class=shown>{shown}</div>')}" if shown else source


def _fenced(kind: str, text: str) -> str:
    """Put a text in a code fence that is longer than any run of backticks in it."""
    fence = "`" * max(3, *(len(ticks) + 1 for ticks in re.findall("`+", text)), 3)
    return f"{fence}{kind}\n{text}\n{fence}"


# -- reference ---------------------------------------------------------------------------------------------------------


def _render_command_reference() -> str:
    context = click.Context(command, info_name="swarmbook")
    parts = ["# Command options", "This page shows the output of `swarmbook COMMAND --help` for every command."]
    for name in command.list_commands(context):
        subcommand = command.get_command(context, name)
        if subcommand is not None and not subcommand.hidden:
            help_text = subcommand.get_help(
                click.Context(subcommand, info_name=name, parent=context, max_content_width=100, terminal_width=100)
            )
            parts += [f"## {name}", _fenced("text", help_text)]
    return "\n\n".join(parts) + "\n"


def _render_api_reference() -> str:
    """Render the page that Sphinx fills from the docstrings."""
    head = "# Python modules\n\nThese modules define the names of the Python API."
    return (
        "\n\n".join(
            [head, *(f"## {name}\n\n```{{eval-rst}}\n.. automodule:: {name}\n   :members:\n```" for name in MODULES)]
        )
        + "\n"
    )
