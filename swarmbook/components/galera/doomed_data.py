"""Name the saved data that a command is about to delete: set-aside directories, and the nodes' own backups."""

import contextlib
from collections.abc import Collection

from swarmbook.agent.paths import BACKUPS_FOLDER
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.terminal import say
from swarmbook.book.book import Book
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.render.changes import describe_node_backups, describe_set_aside
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, line
from swarmbook.state.pki import Purpose

#: The folder of Docker's volumes.
VOLUMES = f"{MOUNT_POINT}/volumes"
#: A broken machine must not delay its own removal for long.
_CONNECT_TIMEOUT_S = 5.0
_LISTING_TIMEOUT_S = 20.0


def saved_data_probe(data_path: str) -> Probe[tuple[str, ...]]:
    """Build a probe for the paths of all databases' saved data on a node. ``data_path`` may be empty."""
    script = sh(
        """list() {
  for folder; do
    ls -d "$folder"/forked-*
    [ -z "$(ls "$folder"/@{backups}/snapshots)" ] || echo "$folder"/@{backups}
  done
}
{ list @{volumes}/*-data/_data; [ -z @{path} ] || list @{path}/*; } 2>/dev/null | as paths""",
        backups=BACKUPS_FOLDER,
        volumes=VOLUMES,
        path=data_path,
    )
    return Probe(script, lambda facts: tuple(sorted(line(path) for path in facts["paths"] if path)))


def holds_backups(path: str) -> bool:
    """Tell whether a path from :func:`saved_data_probe` is a node's backup repository."""
    return path.endswith(f"/{BACKUPS_FOLDER}")


def _describe(path: str) -> str:
    return describe_node_backups(path) if holds_backups(path) else describe_set_aside(path)


def saved_data_on_machines(book: Book, nodes: Collection[str]) -> list[tuple[str, str]]:
    """Describe the saved data on machines that will be deleted, as pairs of node and description.

    A machine that cannot be checked gets a warning, because it must remain possible to delete it.
    """
    has_database = (book.cluster.pki_folder / Purpose.REPLICATION.value).exists()
    known = [node.name for node in book.cluster.nodes if node.name in nodes] if has_database else []
    if not known:
        return []
    probe = saved_data_probe(book.params.mariadb_data_path)

    def find(host: Host) -> tuple[str, ...] | None:
        with contextlib.suppress(SwarmbookError):
            if host.responds(_CONNECT_TIMEOUT_S):
                return host.ask(probe, timeout_s=_LISTING_TIMEOUT_S)
        return None

    with book.over(known) as doomed:
        by_node = doomed.fleet.each(find)
    if unchecked := [node for node, paths in by_node.items() if paths is None]:
        say(
            f"warning: {', '.join(unchecked)} could not be checked for set-aside data and backups, which would be lost",
            err=True,
        )
    return [(node, _describe(path)) for node, paths in by_node.items() for path in paths or ()]
