"""Find the objects whose definitions differ between the copy of a directory and the cluster."""

import json
from pathlib import Path

from swarmbook.agent.system_databases import is_user_database
from swarmbook.components.galera.digests import definition_digests_query
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import quote
from swarmbook.phases.set_aside.files import findings_file

DEFINITIONS_FILE = "definitions.sql"

#: An object's kind, its database, and its name unless it is a database.
_Object = tuple[str, ...]
_DIGESTS_QUERY = definition_digests_query("JSON_ARRAY({kind}, {schema}, {name})")


def _read_digests(server: Server) -> dict[_Object, object]:
    digests = {tuple(filter(None, json.loads(label))): digest for label, digest in server.rows(_DIGESTS_QUERY)}
    return {item: digest for item, digest in digests.items() if is_user_database(item[1])}


def _show_create(server: Server, item: _Object) -> str:
    kind, *names = item
    try:
        row = server.exact_row(f"SHOW CREATE {kind.upper()} {quote(*names)}")
    except SqlFailed as error:
        return f"-- Its definition cannot be read: error {error.number}"
    columns = (column for column in row if column.startswith("Create ") or column == "SQL Original Statement")
    definition = row[next(columns)]
    if kind == "table" and definition.endswith(" SEQUENCE=1"):
        return _show_create(server, ("sequence", *names))
    return f"{definition};"


def compare_definitions(copy: Server, cluster: Server, folder: Path) -> list[str]:
    """Write both sides' definitions of every object that differs to a file in ``folder``, and return their names."""
    sides = {"directory": (copy, _read_digests(copy)), "cluster": (cluster, _read_digests(cluster))}
    in_copy, in_cluster = (digests for _, digests in sides.values())
    differing = [item for item in sorted({*in_copy, *in_cluster}) if in_copy.get(item) != in_cluster.get(item)]
    labels = []
    with findings_file(folder / DEFINITIONS_FILE) as write:
        for item in differing:
            kind, *names = item
            labels.append(f"{kind} {'.'.join(names)}")
            for side, (server, digests) in sides.items():
                definition = _show_create(server, item) if item in digests else "-- It does not exist."
                write(f"-- {labels[-1]!r} in the {side}\n{definition}\n\n".encode(errors="surrogateescape"))
    return labels
