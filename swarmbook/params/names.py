"""Adapt the example commands in notebooks to the user's cluster."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from swarmbook.params.schema import Params

#: The parameter file of the cluster that the notebooks were written for.
FILE = "params/lab.yaml"
_LAB = Params()
#: A block of code, or code within a line.
_CODE = re.compile(r"```.*?```|`[^`\n]+`", re.DOTALL)
_NAMES = re.compile(
    r"(?P<file>\bparams/lab\.yaml\b)"
    r"|(?P<all>\bsw1 sw2 sw3\b)"
    r"|(?P<node>(?<![A-Za-z0-9])sw[123](?![A-Za-z0-9]))"
    r"|(?P<cluster>(?<=[/=-])lab(?![A-Za-z0-9.]|-second-disk))"
    r"|(?P<database>\bgalera(?=[_-]sw[123]|_backup\b|-(?:data|endpoint|watch|writer|reader)\b))"
)


def for_cluster(text: str, parameters: Mapping[str, Any], file: str) -> str:
    """Return a text whose commands name another cluster's file, nodes, folders and services; its other words stay.

    Args:
        text: Markdown of a notebook.
        parameters: The cluster's, by their names.
        file: Its parameter file, as one types it; empty where none was named: what it is called after its cluster.
    """
    nodes: Sequence[str] = parameters.get("nodes") or _LAB.nodes
    cluster = str(parameters.get("cluster", _LAB.cluster))
    names = {
        "file": file or f"params/{cluster}.yaml",
        "all": " ".join(nodes),
        "cluster": cluster,
        "database": str(parameters.get("mariadb_cluster_name", _LAB.mariadb_cluster_name)),
    }

    def one(found: re.Match[str]) -> str:
        if found["node"]:  # a cluster of two has no third: its last one will do
            return nodes[min(_LAB.nodes.index(found["node"]), len(nodes) - 1)]
        return names[str(found.lastgroup)]

    return _CODE.sub(lambda code: _NAMES.sub(one, code[0]), text)
