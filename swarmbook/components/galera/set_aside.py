"""Name the set-aside data directories that a command is about to delete."""

import contextlib
from collections.abc import Collection

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.terminal import say
from swarmbook.book.book import Book
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.render.changes import describe_set_aside
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, line
from swarmbook.state.pki import Purpose

#: The folder of Docker's volumes.
VOLUMES = f"{MOUNT_POINT}/volumes"
#: A broken machine must not delay its own removal for long.
_CONNECT_TIMEOUT_S = 5.0
_LISTING_TIMEOUT_S = 20.0


def set_aside_paths_probe(data_path: str) -> Probe[tuple[str, ...]]:
    """Build a probe for the set-aside directories of all databases on a node. ``data_path`` may be empty."""
    script = sh(
        """{ ls -d @{volumes}/*-data/_data/forked-*; [ -z @{path} ] || ls -d @{path}/*/forked-*; } 2>/dev/null | as paths""",
        volumes=VOLUMES,
        path=data_path,
    )
    return Probe(script, lambda facts: tuple(sorted(line(path) for path in facts["paths"] if path)))


def set_aside_on_machines(book: Book, nodes: Collection[str]) -> list[tuple[str, str]]:
    """Describe the set-aside directories on machines that will be deleted, as pairs of node and description.

    A machine that cannot be checked gets a warning, because it must remain possible to delete it.
    """
    has_database = (book.cluster.pki_folder / Purpose.REPLICATION.value).exists()
    known = [node.name for node in book.cluster.nodes if node.name in nodes] if has_database else []
    if not known:
        return []
    probe = set_aside_paths_probe(book.params.mariadb_data_path)

    def find(host: Host) -> tuple[str, ...] | None:
        with contextlib.suppress(SwarmbookError):
            if host.responds(_CONNECT_TIMEOUT_S):
                return host.ask(probe, timeout_s=_LISTING_TIMEOUT_S)
        return None

    with book.over(known) as doomed:
        by_node = doomed.fleet.each(find)
    if unchecked := [node for node, paths in by_node.items() if paths is None]:
        say(f"warning: {', '.join(unchecked)} could not be checked for set-aside data, which would be lost", err=True)
    return [(node, describe_set_aside(path)) for node, paths in by_node.items() for path in paths or ()]
