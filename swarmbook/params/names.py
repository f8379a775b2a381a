"""Adapt the example commands in notebooks to the user's cluster."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from swarmbook.params.schema import Params

#: The parameter file of the cluster that the notebooks were written for.
FILE = "params/lab.yaml"
_LAB = Params()
#: A fenced code block or inline code.
_CODE = re.compile(r"```.*?```|`[^`\n]+`", re.DOTALL)
_NAMES = re.compile(
    r"(?P<file>\bparams/lab\.yaml\b)"
    r"|(?P<all>\bsw1 sw2 sw3\b)"
    r"|(?P<node>(?<![A-Za-z0-9])sw[123](?![A-Za-z0-9]))"
    r"|(?P<cluster>(?<=[/=-])lab(?![A-Za-z0-9.]|-second-disk))"
    r"|(?P<database>\bgalera(?=[_-]sw[123]|_backup\b|-(?:data|endpoint|watch|writer|reader)\b))"
)


def for_cluster(text: str, parameters: Mapping[str, Any], file: str) -> str:
    """Replace the lab's file, node, folder and service names in the code of a notebook's Markdown.

    Args:
        parameters: The target cluster's parameters, by name.
        file: The path of its parameter file as the user types it; empty for ``params/CLUSTER.yaml``.
    """
    nodes: Sequence[str] = parameters.get("nodes") or _LAB.nodes
    cluster = str(parameters.get("cluster", _LAB.cluster))
    names = {
        "file": file or f"params/{cluster}.yaml",
        "all": " ".join(nodes),
        "cluster": cluster,
        "database": str(parameters.get("mariadb_cluster_name", _LAB.mariadb_cluster_name)),
    }

    def substitute(match: re.Match[str]) -> str:
        if match["node"]:  # in a smaller cluster, fall back to the last node
            return nodes[min(_LAB.nodes.index(match["node"]), len(nodes) - 1)]
        return names[str(match.lastgroup)]

    return _CODE.sub(lambda code: _NAMES.sub(substitute, code[0]), text)
