"""Find the uses of removed modules and functions in a project's notebooks, for ``init --upgrade``."""

import ast
import contextlib
import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from swarmbook.model.python_source import parse_python

#: The replacement of each removed module or function. All names are relative to ``swarmbook``.
REPLACEMENTS = {
    "access.commands": "ssh.commands",
    "access.hosts": "ssh.hosts",
    "access.node": "model.node",
    "access.probe": "ssh.probe",
    "machines.providers.base": "providers.base",
    "model.material": "model.deployed",
    "phases.use": "phases.workload",
    "phases.walls": "phases.firewalls",
    "phases.watch": "phases.monitoring",
    "phases.certificates.left": "swarm.check_certificates",
    "phases.certificates.of_members": "galera.check_certificates",
    "phases.consul.prove": "consul.check_agents",
    "phases.dns.from_containers": "swarm.check_dns",
    "phases.engine.configure": "swarm.configure_engines",
    "phases.firewalls.build": "swarm.configure_firewall",
    "phases.firewalls.from_outside": "swarm.check_firewall",
    "phases.galera.replication": "galera.check_replication",
    "phases.galera.state": "galera.check_members",
    "phases.overlay.anchor": "swarm.anchor_overlay",
    "phases.overlay.create": "swarm.create_overlay",
    "phases.overlay.reach": "swarm.check_overlay",
    "phases.post_provision.lay_out": "provision.prepare_disks",
    "phases.post_provision.system": "provision.install_packages",
    "phases.renewal.renew": "swarm.renew_certificates",
    "phases.swarm.nodes_table": "swarm.check_nodes",
    "phases.walls.build": "swarm.configure_firewall",
    "phases.walls.from_outside": "swarm.check_firewall",
}
#: The folders of a project that hold run records and keys, and no notebooks that a user edits.
_DATA_FOLDERS = ("clusters", "runs")


@dataclass(frozen=True)
class RemovedName:
    """A removed name that a notebook uses.

    Args:
        path: The notebook's path in the project.
        cell: The number of the first cell that uses the name, counted from 1.
    """

    path: str
    cell: int
    name: str
    replacement: str

    def __str__(self) -> str:
        return f"{self.path}, cell {self.cell}: {self.name} was removed; use {self.replacement}"


def find_removed_names(project: Path) -> list[RemovedName]:
    """List the removed names that the project's notebooks use. Hidden folders and run records are skipped."""
    uses = []
    for path in sorted(_notebooks(project)):
        first_cells: dict[str, int] = {}
        imported: dict[str, str] = {}
        for number, tree in _code_cells(path):
            for name in _used_names(tree, imported):
                if name.startswith("swarmbook.") and name.removeprefix("swarmbook.") in REPLACEMENTS:
                    first_cells.setdefault(name, number)
        for name, number in first_cells.items():
            replacement = f"swarmbook.{REPLACEMENTS[name.removeprefix('swarmbook.')]}"
            uses.append(RemovedName(path.relative_to(project).as_posix(), number, name, replacement))
    return uses


def _notebooks(project: Path) -> Iterator[Path]:
    for folder, subfolders, files in project.walk():
        skipped = _DATA_FOLDERS if folder == project else ()
        subfolders[:] = [name for name in subfolders if not name.startswith(".") and name not in skipped]
        yield from (folder / name for name in files if name.endswith(".ipynb"))


def _code_cells(path: Path) -> Iterator[tuple[int, ast.Module]]:
    """Yield the number and the syntax tree of each code cell. IPython's magics and shell escapes are ignored."""
    try:
        cells = enumerate(json.loads(path.read_bytes())["cells"], 1)
        sources = {number: "".join(cell["source"]) for number, cell in cells if cell["cell_type"] == "code"}
    except OSError, ValueError, LookupError, TypeError:
        return  # a run reports an unreadable notebook
    for number, source in sources.items():
        lines = [line for line in source.splitlines() if not line.startswith(("%", "!"))]
        with contextlib.suppress(SyntaxError):
            yield number, parse_python("\n".join(lines))


def _used_names(tree: ast.Module, imported: dict[str, str]) -> Iterator[str]:
    """Yield the full name of everything that a cell imports, or reads from an imported module.

    Args:
        imported: The full name of each variable that an import has set. The cell's own imports are added.
    """
    for node in ast.walk(tree):
        match node:
            case ast.Import(aliases):
                for alias in aliases:
                    package = alias.name.partition(".")[0]
                    imported[alias.asname or package] = alias.name if alias.asname else package
                    yield alias.name
            case ast.ImportFrom(str(module), aliases):
                yield module
                for alias in aliases:
                    imported[alias.asname or alias.name] = f"{module}.{alias.name}"
                    yield f"{module}.{alias.name}"
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute):
            variable, _, attributes = ast.unparse(node).partition(".")
            if variable in imported:
                yield f"{imported[variable]}.{attributes}"
