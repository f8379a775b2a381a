"""The command `new`."""

import json
import os
import re
from pathlib import Path

import click
lazy from nbformat import v4, writes

from swarmbook.base.errors import UsageError
from swarmbook.base.text import shell_quoted
from swarmbook.cli.common import example, json_option, say
from swarmbook.cli.shipped import has_only_runbooks
from swarmbook.model.notebooks import USER_NOTEBOOK_NUMBER, numbered_notebooks, reference
from swarmbook.model.rundir import home

_PARAMETERS_CELL = """cluster: str = "{}"
max_load: float = 100.0  # highest acceptable load average
folder: str = ""  # where to keep an example file on each host"""
_OPEN_BOOK_CELL = """from swarmbook import ensure, ensure_file, open_book, sh

book = open_book("{}", globals())"""
_STEP_CELL = r"""# With instructions, the run stops until a person has made the check pass.
low_load = sh("awk -v most=@{most} '{ print $1; exit ($1 > most) }' /proc/loadavg", most=str(max_load))
ensure(book, "load average", check=low_load, instructions="Find out why the host is busy.")

# These steps make changes. To try them, add: -p folder=/tmp/example
if folder:
    ensure(book, "folder", check=sh("test -d @{path}", path=folder), fix=sh("mkdir -p @{path}", path=folder))
    ensure_file(book, f"{folder}/example.conf", "workers=4\n", mode="644")"""


@click.command(epilog=example("swarmbook new check_load"))
@click.argument("name")
@json_option
def new(name: str, as_json: bool) -> None:
    """Create a notebook of your own from a template.

    The notebook is saved in notebooks/ with the next free number from 40 to 89, such as notebooks/40_NAME.ipynb. If
    NAME ends in .ipynb, the notebook is saved at exactly that path.
    """
    cluster = "servers" if has_only_runbooks(home()) else "lab"
    path = Path(name) if name.endswith(".ipynb") else _numbered_path(name)
    notebook = v4.new_notebook(
        metadata={"kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}},
        cells=[
            v4.new_markdown_cell(f"# {path.stem.replace('_', ' ')}\n\nDescribe what this notebook does."),
            v4.new_code_cell(_PARAMETERS_CELL.format(cluster), metadata={"tags": ["parameters"]}),
            v4.new_code_cell(_OPEN_BOOK_CELL.format(reference(path))),
            v4.new_markdown_cell("## Check the load\n\nEach heading of this level names a step in the run record."),
            v4.new_code_cell(_STEP_CELL),
        ],
    )
    if path.exists():
        raise UsageError("the notebook already exists", where=str(path), next="choose a different name")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(writes(notebook) + "\n", "utf-8")
    only = reference(path) if reference(path).isdigit() else shell_quoted(path)
    first = "list your hosts in params/servers.yaml; then: " if cluster == "servers" else ""
    text = f"created {os.path.relpath(path)}\nnext: {first}swarmbook run params/{cluster}.yaml --only {only}"
    say(json.dumps({"notebook": os.path.relpath(path)}) if as_json else text)


def _numbered_path(name: str) -> Path:
    folder = home() / "notebooks"
    if not folder.is_dir():
        raise UsageError("this is not a project directory", where=str(home()), next="swarmbook init mybook")
    used = {path.name[:2] for path in numbered_notebooks()}
    free = [str(number) for number in range(40, 90) if str(number) not in used]
    parts = re.fullmatch(r"(?:(\d+)_)?([\w-]+)", name)
    number = parts and (parts[1] or next(iter(free), ""))
    if parts is None or number not in free or not USER_NOTEBOOK_NUMBER.fullmatch(number):
        raise UsageError(
            f"{name} cannot be used as a notebook's name",
            wanted="letters, digits, _ and -, optionally after a free number from 40 to 89",
            seen=f"numbers in use: {', '.join(sorted(used)) or 'none'}",
            next="swarmbook new check_load",
        )
    return folder / f"{number}_{parts[2]}.ipynb"
